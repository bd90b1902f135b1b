name: Set up
description: Installs Rust, Python and Node.js, and prepares the runner for Swelkie's tests

inputs:
  rust:
    description: The toolchain. It is pinned because warnings are denied, and each version adds some.
    default: "1.100.1"
  cache-key:
    description: A name that gives this job its own cache, if the jobs of a matrix build different things.
    default: ""
  allow-namespaces:
    description: Set this to false to keep Ubuntu's limit on user namespaces, which our users have.
    default: "true"

runs:
  using: composite
  steps:
    - shell: bash
      env:
        TOOLCHAIN: ${{ inputs.rust }}
      run: |
        rustup toolchain install "$TOOLCHAIN" --profile minimal --component clippy,rustfmt --no-self-update
        rustup default "$TOOLCHAIN"
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.cache-key }}
    - uses: actions/setup-python@v7
      with:
        python-version: "3.11"
    - uses: actions/setup-node@v7
      with:
        node-version: "26"
    # Simulation isolates nodes in user namespaces, which Ubuntu restricts by default.
    - if: runner.os == 'Linux' && inputs.allow-namespaces == 'true'
      shell: bash
      run: sudo sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0
