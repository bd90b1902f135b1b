# Publishes Linux binaries, wheels and a container image when a version tag is pushed:
#
#     git tag v0.1.0 && git push origin v0.1.0
#
# Before the first release, register this workflow on PyPI as the trusted publisher of `swelkie`,
# and set `repository` in Cargo.toml for `cargo binstall`.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    name: Build for ${{ matrix.arch }}
    runs-on: ubuntu-latest
    strategy:
      matrix:
        arch: [x86_64, aarch64]
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install stable --profile minimal --target ${{ matrix.arch }}-unknown-linux-gnu
      - run: harness/packaging/build ${{ matrix.arch }}
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.arch }}
          path: harness/packaging/dist

  release:
    name: Release
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
      packages: write
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          path: harness/packaging/dist
          merge-multiple: true
      - name: Test the wheel
        run: |
          pip install --no-index --find-links harness/packaging/dist swelkie
          [ "v$(swelkie --version | cut -d ' ' -f 2)" = "$GITHUB_REF_NAME" ]
          swelkie test -w broadcast --builtin flood-retry --time-limit 2 --nemesis partition --seed 1
      - name: Publish the container image
        env:
          TOKEN: ${{ github.token }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker run --privileged --rm tonistiigi/binfmt --install arm64
          docker buildx create --use
          docker buildx build --push --platform linux/amd64,linux/arm64 \
              --tag "$image:${GITHUB_REF_NAME#v}" --tag "$image:latest" harness/packaging
      - name: Publish the binaries
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release create "$GITHUB_REF_NAME" --generate-notes harness/packaging/dist/*
          rm harness/packaging/dist/*.tgz
      - name: Publish the wheels
        uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: harness/packaging/dist
