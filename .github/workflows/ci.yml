# The checks that every change must pass. Slower checks are in scheduled.yml.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    name: Linux on ${{ matrix.architecture }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: x86-64, runner: ubuntu-latest }
          - { architecture: ARM, runner: ubuntu-24.04-arm }
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      # The ARM runner has no browser, and Ubuntu packages Chromium only as a snap.
      - name: Install Chromium
        if: runner.arch == 'ARM64'
        working-directory: harness/report/tests/browser
        run: |
          npm ci --no-audit --no-fund
          npx playwright-core install --with-deps --no-shell chromium
          browser=$(node --print 'require("playwright-core").chromium.executablePath()')
          sudo ln --symbolic --force "$browser" /usr/bin/chromium
      - run: .ci/run

  systems:
    name: Third-party servers and libraries
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/systems

  macos:
    name: macOS
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      # The runner has three cores and stalls often, and the live tests have real timeouts.
      - run: RUST_TEST_THREADS=3 cargo test --workspace --locked --no-fail-fast

  cross:
    name: Cross-compilation for macOS
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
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
          - { architecture: x86-64, runner: ubuntu-latest }
          - { architecture: ARM, runner: ubuntu-24.04-arm }
    steps:
      - uses: actions/checkout@v5
      - run: docker build --tag swelkie --file harness/packaging/Dockerfile .
      # The runners use AppArmor, under which only a privileged container can mount /proc.
      - name: Simulate a Python node
        run: |
          docker run --rm --privileged --volume "$PWD:/work" swelkie doctor audit \
              -w broadcast --bin harness/cli/tests/nodes/gossip.py --nemesis partition,kill

  minimum-rust:
    name: Minimum Rust version
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal --no-self-update
          cargo "+$version" check --workspace --all-targets --all-features --locked

  package:
    name: Crates
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: cargo publish --workspace --locked --dry-run

  dependencies:
    name: Dependencies
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
      # Advisories are checked on a schedule, because a new one is not caused by a change.
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check bans licenses sources
