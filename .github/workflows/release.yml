# Builds the wheels, archives and install scripts. A tag drafts a release with them; a manual run only keeps them.
# Publishing the draft uploads its wheels to PyPI, if the repository's variable PUBLISH_TO_PYPI is "true".
name: Release

on:
  push:
    tags: ["v*"]
  release:
    types: [published]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    if: github.event_name != 'release'
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, target: x86_64-unknown-linux-gnu }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-gnu }
          - { runner: macos-15-intel, target: x86_64-apple-darwin }
          - { runner: macos-15, target: aarch64-apple-darwin }
          - { runner: windows-2025, target: x86_64-pc-windows-msvc }
    runs-on: ${{ matrix.runner }}
    defaults:
      run:
        shell: bash
    env:
      TARGET: ${{ matrix.target }}
      MACOSX_DEPLOYMENT_TARGET: "11.0"
      # So that the archive needs no Visual C++ runtime.
      CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -C target-feature=+crt-static
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.12"

      # In the Linux container, git does not trust the checkout.
      - name: Record the commit
        run: git log -1 --format='FOLKLORE_BUILD_COMMIT=%H%nFOLKLORE_BUILD_COMMIT_TIME=%ct' >> "$GITHUB_ENV"

      - name: Build the simulator
        if: runner.os != 'Linux'
        run: python node/python/build_simulator.py --target "$TARGET"
      - name: Build the wheel
        uses: PyO3/maturin-action@v1
        with:
          target: ${{ matrix.target }}
          args: --release --out dist
          manylinux: "2_28"
          docker-options: -e FOLKLORE_BUILD_COMMIT -e FOLKLORE_BUILD_COMMIT_TIME
          before-script-linux: >-
            python3.12 node/python/build_simulator.py --target ${{ matrix.target }}

      - name: Make the archive and the install script
        run: |
          python deploy/release/package.py dist/*.whl --target "$TARGET" --out release \
            --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
          cp dist/*.whl release

      - name: Install them and run the demo
        if: runner.os != 'Windows'
        run: tests/check-packages.sh --wheel dist/*.whl wheel archive
      - name: Install them and run the demo on Windows
        if: runner.os == 'Windows'
        run: |
          python -m http.server --bind 127.0.0.1 --directory release 8000 &
          trap 'kill $!' EXIT
          curl -fsS --retry 10 --retry-connrefused http://127.0.0.1:8000/install.ps1 -o "$RUNNER_TEMP/install.ps1"
          python -m venv "$RUNNER_TEMP/wheel"
          "$RUNNER_TEMP/wheel/Scripts/pip" install dist/*.whl
          cd "$RUNNER_TEMP"
          pwsh -NoProfile -File install.ps1 -Directory archive -Url http://127.0.0.1:8000
          archive/folklore demo
          wheel/Scripts/folklore demo

      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.target }}
          path: release

  draft:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: artifacts
      - name: Draft the release
        run: |
          mkdir release
          for target in artifacts/*; do cp "$target"/* release; done
          if ! compgen -G "release/folklore_memory-${GITHUB_REF_NAME#v}-*.whl"; then
            echo "the tag $GITHUB_REF_NAME does not match the version in Cargo.toml" >&2
            exit 1
          fi
          gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --notes "See CHANGELOG.md."

  # Uploads the files that were reviewed, and builds nothing. PyPI trusts this workflow, so there is no token to keep.
  pypi:
    if: github.event_name == 'release' && vars.PUBLISH_TO_PYPI == 'true'
    runs-on: ubuntu-24.04
    environment:
      name: pypi
      url: https://pypi.org/p/folklore-memory
    permissions:
      contents: read
      id-token: write
    steps:
      - name: Download the release's wheels
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release download "$GITHUB_REF_NAME" --pattern '*.whl' --dir dist
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          # A second attempt uploads the wheels that the first one did not.
          skip-existing: true
