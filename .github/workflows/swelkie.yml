# A reusable workflow that tests the nodes in the calling repository:
#
#   jobs:
#     swelkie:
#       uses: OWNER/swelkie/.github/workflows/swelkie.yml@main
#       with:
#         repository: OWNER/swelkie
#         build: cargo build --release
#         arguments: test -w broadcast --bin target/release/my-node --nemesis partition,kill --seed 1
#
# `suite`, `compare` and `hunt` work as well. `shards` splits the runs among several machines, and
# merges their results into one verdict:
#
#         arguments: hunt -w broadcast --bin target/release/my-node --seed 1
#         shards: 4
#
# A run that is not valid fails the job, adds an annotation and uploads its files as an artifact.
name: Swelkie

on:
  workflow_call:
    inputs:
      repository:
        description: Swelkie's repository, as OWNER/NAME
        type: string
        required: true
      ref:
        description: Branch, tag or commit of Swelkie
        type: string
        default: main
      build:
        description: Commands that build the node
        type: string
        default: ""
      arguments:
        description: Arguments for swelkie, in shell syntax (test -w echo --bin ./my-node)
        type: string
        required: true
      shards:
        description: Number of machines that share the runs; each builds the nodes, which must give identical programs
        type: number
        default: 1
      directory:
        description: Working directory, relative to the repository root
        type: string
        default: .
      runs-on:
        description: Runner label; must be a Linux runner
        type: string
        default: ubuntu-24.04
      timeout-minutes:
        description: Timeout for each job
        type: number
        default: 30
      artifact:
        description: Artifact name; must differ between calls in one workflow
        type: string
        default: swelkie

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    name: Build Swelkie
    runs-on: ${{ inputs.runs-on }}
    timeout-minutes: ${{ inputs.timeout-minutes }}
    outputs:
      shards: ${{ steps.plan.outputs.shards }}
    steps:
      - name: Check out Swelkie
        uses: actions/checkout@v7
        with:
          repository: ${{ inputs.repository }}
          ref: ${{ inputs.ref }}
          persist-credentials: false

      - name: Identify the commit and list the shards
        id: plan
        env:
          SHARDS: ${{ inputs.shards }}
        run: |
          echo "commit=$(git rev-parse HEAD)" >> "$GITHUB_OUTPUT"
          echo "shards=[$(seq -s , "$SHARDS")]" >> "$GITHUB_OUTPUT"

      - name: Restore the cached binary
        id: cache
        uses: actions/cache@v6
        with:
          path: ~/.swelkie
          key: swelkie-${{ runner.os }}-${{ runner.arch }}-${{ steps.plan.outputs.commit }}

      - name: Build Swelkie
        if: steps.cache.outputs.cache-hit != 'true'
        run: |
          rustup toolchain install 1.100.1 --profile minimal --no-self-update
          cargo +1.100.1 install --locked --path harness/cli --root "$HOME/.swelkie"

      - name: Pass the binary to the other jobs
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.artifact }}-binary
          path: ~/.swelkie/bin/swelkie
          include-hidden-files: true
          overwrite: true
          retention-days: 1

  test:
    name: Swelkie
    needs: build
    runs-on: ${{ inputs.runs-on }}
    timeout-minutes: ${{ inputs.timeout-minutes }}
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(needs.build.outputs.shards) }}
    steps:
      - name: Check out the nodes
        uses: actions/checkout@v7

      - name: Download Swelkie
        uses: actions/download-artifact@v8
        with:
          name: ${{ inputs.artifact }}-binary
          path: ${{ runner.temp }}

      - name: Build the nodes
        if: inputs.build != ''
        working-directory: ${{ inputs.directory }}
        env:
          BUILD: ${{ inputs.build }}
        run: bash -euo pipefail -c "$BUILD"

      - name: Allow namespaces, and show the level of determinism
        run: |
          # Ubuntu restricts namespaces by default. A self-hosted runner outlives the job, so its
          # settings are left to its owner.
          if [ "${RUNNER_ENVIRONMENT:-}" = github-hosted ]; then
              sudo sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0 || true
          fi
          chmod +x "$RUNNER_TEMP/swelkie"
          "$RUNNER_TEMP/swelkie" doctor ||
              echo "::warning::Simulations on this runner may not be reproducible. The step's log has the remedy."

      - name: Test the nodes
        working-directory: ${{ inputs.directory }}
        env:
          ARGUMENTS: ${{ inputs.arguments }}
          SHARD: ${{ matrix.shard }}
          SHARDS: ${{ inputs.shards }}
        run: |
          # The paths are relative, so that the printed commands also work on another machine.
          flags=(--store swelkie-store --junit swelkie-junit.xml)
          if [ "$SHARDS" -gt 1 ]; then
              flags+=(--shard "$SHARD/$SHARDS" --ci none)
          fi

          # Split the arguments like a shell. Our own flags must precede any `--`.
          eval "set -- $ARGUMENTS"
          command=$1
          shift
          status=0
          "$RUNNER_TEMP/swelkie" "$command" "${flags[@]}" "$@" || status=$?

          # With several shards, the merge decides the verdict, which is a status up to 2. A higher
          # status means that this shard could not do its work.
          if [ "$SHARDS" -gt 1 ] && [ "$status" -le 2 ]; then
              status=0
          fi
          exit "$status"

      - name: Upload the stored runs
        if: failure() || (always() && inputs.shards > 1)
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.shards > 1 && format('{0}-shard-{1}', inputs.artifact, matrix.shard) || inputs.artifact }}
          # Exclude the `latest` symlinks, which would be uploaded as copies.
          path: |
            ${{ inputs.directory }}/swelkie-junit.xml
            ${{ inputs.directory }}/swelkie-store
            !${{ inputs.directory }}/swelkie-store/latest/**
            !${{ inputs.directory }}/swelkie-store/*/latest/**
          if-no-files-found: ignore
          include-hidden-files: true
          overwrite: true

  merge:
    name: Merge the shards
    needs: [build, test]
    # The merge also runs after a shard has failed or timed out, and reports it.
    if: ${{ !cancelled() && inputs.shards > 1 && needs.build.result == 'success' }}
    runs-on: ${{ inputs.runs-on }}
    timeout-minutes: ${{ inputs.timeout-minutes }}
    steps:
      - name: Download Swelkie
        uses: actions/download-artifact@v8
        with:
          name: ${{ inputs.artifact }}-binary
          path: ${{ runner.temp }}

      - name: Download the shards
        uses: actions/download-artifact@v8
        with:
          pattern: ${{ inputs.artifact }}-shard-*
          path: swelkie-shards

      - name: Merge the results
        run: |
          chmod +x "$RUNNER_TEMP/swelkie"
          "$RUNNER_TEMP/swelkie" merge swelkie-shards --store swelkie-store --junit swelkie-junit.xml

      - name: Upload the merged results
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.artifact }}
          # The page in swelkie-store links to the runs in swelkie-shards.
          path: |
            swelkie-junit.xml
            swelkie-store
            swelkie-shards
          if-no-files-found: ignore
          include-hidden-files: true
          overwrite: true
