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
# `suite`, `compare` and `hunt` work as well. A matrix can split the runs with `--shard`:
#
#         arguments: hunt -w broadcast --bin target/release/my-node --seed 1 --shard ${{ matrix.shard }}/4
#         artifact: swelkie-${{ matrix.shard }}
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
      directory:
        description: Working directory, relative to the repository root
        type: string
        default: .
      runs-on:
        description: Runner label; must be a Linux runner
        type: string
        default: ubuntu-latest
      timeout-minutes:
        description: Timeout for the whole job
        type: number
        default: 30
      artifact:
        description: Artifact name; must differ between calls in one workflow
        type: string
        default: swelkie

permissions:
  contents: read

jobs:
  test:
    name: Swelkie
    runs-on: ${{ inputs.runs-on }}
    timeout-minutes: ${{ inputs.timeout-minutes }}
    defaults:
      run:
        shell: bash
    steps:
      - name: Check out the nodes
        uses: actions/checkout@v5

      - name: Check out Swelkie
        uses: actions/checkout@v5
        with:
          repository: ${{ inputs.repository }}
          ref: ${{ inputs.ref }}
          path: .swelkie-source
          persist-credentials: false

      - name: Move Swelkie out of the workspace
        id: swelkie
        run: |
          mv .swelkie-source "$RUNNER_TEMP/swelkie-source"
          echo "commit=$(git -C "$RUNNER_TEMP/swelkie-source" rev-parse HEAD)" >> "$GITHUB_OUTPUT"

      - name: Restore the cached binary
        id: cache
        uses: actions/cache@v5
        with:
          path: ~/.swelkie
          key: swelkie-${{ runner.os }}-${{ runner.arch }}-${{ steps.swelkie.outputs.commit }}

      - name: Build Swelkie
        if: steps.cache.outputs.cache-hit != 'true'
        run: |
          cd "$RUNNER_TEMP/swelkie-source"
          rustup toolchain install stable --profile minimal --no-self-update
          CARGO_TARGET_DIR="$RUNNER_TEMP/swelkie-target" \
              cargo +stable install --locked --path harness/cli --root "$HOME/.swelkie"

      - name: Build the nodes
        if: inputs.build != ''
        working-directory: ${{ inputs.directory }}
        env:
          BUILD: ${{ inputs.build }}
        run: bash -euo pipefail -c "$BUILD"

      - name: Test the nodes
        working-directory: ${{ inputs.directory }}
        env:
          ARGUMENTS: ${{ inputs.arguments }}
        run: |
          # Split the arguments like a shell. Our own flags must precede any `--`.
          eval "set -- $ARGUMENTS"
          command=$1
          shift
          "$HOME/.swelkie/bin/swelkie" "$command" \
              --store "$GITHUB_WORKSPACE/swelkie-store" --junit "$GITHUB_WORKSPACE/swelkie-junit.xml" "$@"

      - name: Upload the stored runs
        if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: ${{ inputs.artifact }}
          # Exclude the `latest` symlinks, which would be uploaded as copies.
          path: |
            swelkie-junit.xml
            swelkie-store
            !swelkie-store/latest/**
            !swelkie-store/*/latest/**
          if-no-files-found: ignore
          include-hidden-files: true
