# Publishes binaries and wheels for Linux and macOS, and a container image, when a version tag is
# pushed:
#
#     git tag v0.1.0 && git push origin v0.1.0
#
# "Releasing" in harness/guide/contributing.md lists the setup that the first release needs.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  ci:
    name: CI
    uses: ./.github/workflows/ci.yml

  build:
    name: Build for ${{ matrix.target }}
    runs-on: ${{ matrix.runner }}
    strategy:
      matrix:
        include:
          - { target: x86_64-unknown-linux-gnu, runner: ubuntu-latest }
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm }
          - { target: x86_64-apple-darwin, runner: macos-15-intel }
          - { target: aarch64-apple-darwin, runner: macos-latest }
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install stable --profile minimal --no-self-update
      - run: harness/packaging/build ${{ matrix.target }}
      - name: Test the wheel
        run: |
          python3 -m venv "$RUNNER_TEMP/venv"
          export PATH=$RUNNER_TEMP/venv/bin:$PATH
          pip install --no-index --find-links harness/packaging/dist swelkie
          test "v$(swelkie --version | cut -d ' ' -f 2)" = "$GITHUB_REF_NAME"
          swelkie test -w broadcast --builtin flood-retry --time-limit 2 --nemesis partition,kill --seed 1
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.target }}
          path: harness/packaging/dist

  # Each destination has its own job, which can be rerun on its own and has only its permissions.
  binaries:
    name: Publish the binaries
    needs: [ci, build]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: dist
          merge-multiple: true
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --generate-notes dist/*
        env:
          GH_TOKEN: ${{ github.token }}

  wheels:
    name: Publish the wheels
    needs: [ci, build]
    runs-on: ubuntu-latest
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: dist
          merge-multiple: true
      - run: rm dist/*.tgz
      - uses: pypa/gh-action-pypi-publish@release/v1

  image:
    name: Publish the container image
    needs: [ci, build]
    runs-on: ubuntu-latest
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          path: harness/packaging/dist
          merge-multiple: true
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - env:
          TOKEN: ${{ github.token }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker buildx build --push --platform linux/amd64,linux/arm64 \
              --file harness/packaging/Dockerfile --target release \
              --tag "$image:${GITHUB_REF_NAME#v}" --tag "$image:latest" .
