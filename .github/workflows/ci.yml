# The checks that every change and every release must pass. See also unproven.yml and scheduled.yml.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  # In a release, `github.workflow` names the caller, which calls another workflow too.
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    name: Linux on x86-64 (${{ matrix.stage }})
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, quick, slow, templates, reports]
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
        with:
          cache-key: ${{ matrix.stage }}
      - run: .ci/run ${{ matrix.stage }}

  # The other jobs lift Ubuntu's limit on namespaces, which would hide a test that needs them.
  stock-ubuntu:
    name: The README's test command on stock Ubuntu
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
        with:
          allow-namespaces: false
      - run: cargo test --workspace --locked --no-fail-fast

  minimum-rust:
    name: Minimum Rust version
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal --no-self-update
          cargo "+$version" check --workspace --all-targets --all-features --locked

  package:
    name: Crates
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - run: cargo publish --workspace --locked --dry-run

  dependencies:
    name: Dependencies
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      # Advisories are checked on a schedule, because a new one is not caused by a change.
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check bans licenses sources
