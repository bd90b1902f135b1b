name: Wrong verdict
description: Swelkie failed a correct node, passed a broken one, or said UNKNOWN without a good reason.
title: "Wrong verdict: "
body:
  - type: textarea
    id: expected
    attributes:
      label: Which verdict did you expect, and why?
      description: >-
        If Swelkie passed a broken node, describe the bug that it missed. If it failed a correct
        node, say what is wrong with its explanation.
    validations:
      required: true

  - type: textarea
    id: reproduce
    attributes:
      label: The command that reproduces the run
      description: >-
        Copy the line that starts with `reproduce` from Swelkie's output. If there is no such line,
        give the command that you ran and the seed that Swelkie printed.
      placeholder: swelkie test -w broadcast --bin ./node.py --sim --nemesis partition --seed 1
      render: shell
    validations:
      required: true

  - type: textarea
    id: output
    attributes:
      label: The output of that command
      description: Paste all of it, starting with the verdict.
      render: text
    validations:
      required: true

  - type: textarea
    id: doctor
    attributes:
      label: The output of `swelkie doctor`
      description: >-
        Run `swelkie doctor` on the machine on which the test ran. It tells us whether simulation
        is deterministic there.
      render: text
    validations:
      required: true

  - type: input
    id: version
    attributes:
      label: Your version of Swelkie and your operating system
      description: >-
        `swelkie --version` prints the version. If you built Swelkie from a clone, add the commit.
        A seed reproduces a run only with the same version.
    validations:
      required: true

  - type: textarea
    id: files
    attributes:
      label: Your node and the files of the run
      description: >-
        If you can share your node, link to its source code or attach it, along with any other file
        that the command names. If the test ran without `--sim`, we may not be able to repeat it, so
        please also attach an archive of the run. Right after the test,
        `tar -czhf run.tar.gz store/latest` creates one. It includes your nodes' logs and data, so
        check that they contain nothing private.
