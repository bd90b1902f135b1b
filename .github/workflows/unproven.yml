# The checks that report on every change, but do not gate a release, because they have yet to pass on
# GitHub's runners. Once a job has been green, move it to ci.yml.
name: Unproven checks

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  # In a release, `github.workflow` names the caller, which calls another workflow too.
  group: unproven-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  arm:
    name: Linux on ARM
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      # The ARM runner has no browser, and Ubuntu packages Chromium only as a snap.
      - name: Install Chromium
        working-directory: harness/report/tests/browser
        run: |
          npm ci --no-audit --no-fund
          npx playwright-core install --with-deps --no-shell chromium
          browser=$(node --print 'require("playwright-core").chromium.executablePath()')
          sudo ln --symbolic --force "$browser" /usr/bin/chromium
      # Ubuntu's Firefox is a snap too.
      - uses: mamba-org/setup-micromamba@v3
      - name: Install Firefox
        run: |
          micromamba create --quiet --yes --prefix "$RUNNER_TEMP/firefox" --channel conda-forge firefox
          sudo ln --symbolic --force "$RUNNER_TEMP/firefox/bin/firefox" /usr/bin/firefox
      - run: .ci/run

  systems:
    name: Third-party servers and libraries
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/systems

  macos:
    name: macOS
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      # The runner has three cores and stalls often, and the live tests have real timeouts.
      - run: RUST_TEST_THREADS=3 cargo test --workspace --locked --no-fail-fast

  cross:
    name: Cross-compilation for macOS
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - run: .ci/cross

  image:
    name: Container image for ${{ matrix.architecture }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: x86-64, runner: ubuntu-24.04 }
          - { architecture: ARM, runner: ubuntu-24.04-arm }
    steps:
      - uses: actions/checkout@v7
      - run: docker build --tag swelkie --file harness/packaging/Dockerfile .
      # The runners use AppArmor, under which only a privileged container can mount /proc.
      - name: Simulate a Python node
        run: |
          docker run --rm --privileged --volume "$PWD:/work" swelkie doctor audit \
              -w broadcast --bin harness/cli/tests/nodes/gossip.py --nemesis partition,kill
