name: Set up
description: Installs stable Rust and Python, and prepares the runner for Swelkie's tests

runs:
  using: composite
  steps:
    - shell: bash
      run: |
        rustup toolchain install stable --profile minimal --component clippy,rustfmt --no-self-update
        rustup default stable
    - uses: Swatinem/rust-cache@v2
    - uses: actions/setup-python@v6
      with:
        python-version: "3.11"
    # Simulation isolates nodes in user namespaces, which Ubuntu restricts by default.
    - if: runner.os == 'Linux'
      shell: bash
      run: sudo sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0
