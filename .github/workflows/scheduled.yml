# Checks that are too slow for every change, or that can start to fail without one.
name: Scheduled

on:
  schedule:
    - cron: "23 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  slow-tests:
    name: Nightly tests and all runtimes
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      SWELKIE_FULL_TESTS: 1
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - name: Install the runtimes
        run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends default-jdk-headless elixir g++ golang-go ruby
          .ci/install
      - name: Run the nightly tests
        run: cargo test --workspace --release --locked --no-fail-fast -- --ignored nightly_
      - name: Test the built-in nodes with more seeds
        run: SWELKIE_SEEDS=20 cargo test --workspace --release --locked --test main -- --include-ignored strategies registers
      - name: Build the template for strategies as its own crate
        run: BUILD=1 nodes/templates/tests/strategy.sh target/release/swelkie

  # harness/cli/benches/hunt/main.rs has the usual total. Any change to the random numbers moves it by
  # a few hunts, so the minimum leaves room for bad luck.
  hunts:
    name: Hunts for seeded bugs
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - run: cargo build --release --locked --examples -p swelkie-nodes
      - run: cargo bench --locked -p swelkie-cli --bench hunt -- --seeds 3 --runs 40 --min-found 91

  property-tests:
    name: Full-size tests with a fresh seed
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      PROPTEST_RNG_SEED: ${{ github.run_id }}
      SWELKIE_FULL_TESTS: 1
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - run: |
          echo "::notice::To reproduce: SWELKIE_FULL_TESTS=1 PROPTEST_RNG_SEED=$PROPTEST_RNG_SEED cargo test --workspace --profile full-tests"
          cargo test --workspace --profile full-tests --locked --no-fail-fast

  fuzz:
    name: Fuzz ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        target: [history, node_output, schedule]
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - run: cargo install --locked cargo-fuzz
      - run: harness/fuzz/run ${{ matrix.target }}
      - name: Upload the failing input
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: target/fuzz/${{ matrix.target }}-*

  # The other jobs pin both, because a new lint or image must not stop a release.
  newest:
    name: Newest Rust on ${{ matrix.runner }} (${{ matrix.command }})
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-latest, command: .ci/run, allow-namespaces: true }
          - { runner: ubuntu-latest, command: cargo test --workspace --locked }
          - { runner: macos-latest, command: RUST_TEST_THREADS=3 cargo test --workspace --locked }
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
        with:
          rust: stable
          allow-namespaces: ${{ matrix.allow-namespaces || false }}
      - run: ${{ matrix.command }}

  advisories:
    name: Security advisories
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check advisories
