# Publishes binaries and wheels for Linux and macOS, and a container image, when a version tag is
# pushed. Started by hand, it is a rehearsal that builds and tests everything, and publishes nothing.
#
# "Releasing" in .github/CONTRIBUTING.md has all steps of a release.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  SMOKE_TEST: test -w broadcast --builtin flood-retry --time-limit 2 --nemesis partition,kill --seed 1

jobs:
  manifest:
    name: Check the manifest
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
      - run: |
          version=$(harness/packaging/version)
          if [ "$GITHUB_EVENT_NAME" = push ] && [ "$GITHUB_REF_NAME" != "v$version" ]; then
              echo "::error file=Cargo.toml::the tag is $GITHUB_REF_NAME, but the version is $version"
              exit 1
          fi

  ci:
    name: CI
    needs: manifest
    uses: ./.github/workflows/ci.yml

  # No job waits for these checks.
  unproven:
    name: Unproven checks
    needs: manifest
    uses: ./.github/workflows/unproven.yml

  # This job and the next upload an artifact only after it has passed its smoke test.
  build:
    name: Build for ${{ matrix.target }}
    needs: manifest
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: x86_64-unknown-linux-gnu, runner: ubuntu-24.04 }
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm }
          - { target: x86_64-apple-darwin, runner: macos-15-intel }
          - { target: aarch64-apple-darwin, runner: macos-15 }
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - run: harness/packaging/build ${{ matrix.target }}
      - name: Test the wheel
        run: |
          python3 -m venv "$RUNNER_TEMP/venv"
          export PATH=$RUNNER_TEMP/venv/bin:$PATH
          pip install --no-index --find-links harness/packaging/dist swelkie
          test "$(swelkie --version | cut -d ' ' -f 2)" = "$(harness/packaging/version)"
          # shellcheck disable=SC2086
          swelkie $SMOKE_TEST
      - uses: actions/upload-artifact@v7
        with:
          name: wheel-${{ matrix.target }}
          path: harness/packaging/dist
          overwrite: true

  # Without `!cancelled()`, a job is skipped if any job that it depends on, even indirectly, has failed.
  build-image:
    name: Build the image for ${{ matrix.architecture }}
    needs: [manifest, build]
    if: ${{ !cancelled() && needs.manifest.result == 'success' }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: x86_64, runner: ubuntu-24.04 }
          - { architecture: aarch64, runner: ubuntu-24.04-arm }
    env:
      ARCHITECTURE: ${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: wheel-${{ matrix.architecture }}-unknown-linux-gnu
          path: harness/packaging/dist
      - name: Build and test the image
        run: |
          docker build --tag "swelkie:$ARCHITECTURE" --file harness/packaging/Dockerfile --target release .
          # shellcheck disable=SC2086
          docker run --rm "swelkie:$ARCHITECTURE" $SMOKE_TEST
          docker save --output "image-$ARCHITECTURE.tar" "swelkie:$ARCHITECTURE"
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.architecture }}
          path: image-*.tar
          overwrite: true

  # A rehearsal has succeeded if this job has.
  ready:
    name: Ready to publish
    needs: [ci, build, build-image]
    if: ${{ !cancelled() && needs.ci.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      notes: ${{ steps.inventory.outputs.notes }}
      has-image: ${{ steps.inventory.outputs.has-image }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: "{wheel,image}-*"
          path: dist
          merge-multiple: true
      - name: Report what is omitted
        id: inventory
        env:
          # Each archive is uploaded together with its wheel.
          REQUIRED: swelkie-cli-x86_64-unknown-linux-gnu.tgz
          OPTIONAL: >-
            swelkie-cli-aarch64-unknown-linux-gnu.tgz
            swelkie-cli-x86_64-apple-darwin.tgz
            swelkie-cli-aarch64-apple-darwin.tgz
            image-x86_64.tar
            image-aarch64.tar
        run: |
          for file in $REQUIRED; do
              [ -f "dist/$file" ] || { echo "::error::${file%.*} failed its build or smoke test"; exit 1; }
          done

          omitted=
          for file in $OPTIONAL; do
              [ -f "dist/$file" ] || omitted+="${omitted:+, }${file%.*}"
          done
          if [ -n "$omitted" ]; then
              notes="Omitted, because their build or smoke test failed: $omitted."
              echo "::warning::$notes"
              echo "notes=$notes" >> "$GITHUB_OUTPUT"
          fi
          if compgen -G 'dist/image-*.tar'; then
              echo has-image=true >> "$GITHUB_OUTPUT"
          fi
      - name: Check the metadata for PyPI
        run: pipx run twine check dist/*.whl

  # Each destination has its own job, which can be rerun on its own and has only its permissions.
  binaries:
    name: Publish the binaries
    needs: ready
    if: ${{ !cancelled() && needs.ready.result == 'success' && github.event_name == 'push' }}
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: wheel-*
          path: dist
          merge-multiple: true
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --notes "$NOTES" --generate-notes dist/*
        env:
          GH_TOKEN: ${{ github.token }}
          NOTES: ${{ needs.ready.outputs.notes }}

  wheels:
    name: Publish the wheels
    needs: ready
    if: ${{ !cancelled() && needs.ready.result == 'success' && github.event_name == 'push' }}
    runs-on: ubuntu-24.04
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: wheel-*
          path: dist
          merge-multiple: true
      - run: rm dist/*.tgz
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          # A rerun must get past the wheels that the first attempt has uploaded.
          skip-existing: true

  image:
    name: Publish the container image
    needs: ready
    if: ${{ !cancelled() && needs.ready.result == 'success' && github.event_name == 'push' && needs.ready.outputs.has-image == 'true' }}
    runs-on: ubuntu-24.04
    permissions:
      packages: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: image-*
          merge-multiple: true
      - env:
          TOKEN: ${{ github.token }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          version=${GITHUB_REF_NAME#v}
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin

          # Push the very images that were tested, and join them under one tag.
          parts=()
          for file in image-*.tar; do
              architecture=$(basename "${file#image-}" .tar)
              docker load --input "$file"
              docker tag "swelkie:$architecture" "$image:$version-$architecture"
              docker push "$image:$version-$architecture"
              parts+=("$image:$version-$architecture")
          done
          docker buildx imagetools create --tag "$image:$version" --tag "$image:latest" "${parts[@]}"
