# Builds the wheels, archives, install scripts, source distribution and npm package.
# A tag drafts a release with those that were built, once the tests have passed; a manual run only keeps them.
# Publishing the draft uploads its Python packages to PyPI, if the repository's variable PUBLISH_TO_PYPI is "true".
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
  tests:
    if: github.event_name == 'push'
    uses: ./.github/workflows/ci.yml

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
    timeout-minutes: 180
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

  sdist:
    if: github.event_name != 'release'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: PyO3/maturin-action@v1
        with:
          command: sdist
          args: --out release
      - uses: actions/upload-artifact@v6
        with:
          name: sdist
          path: release
          if-no-files-found: error

  npm:
    if: github.event_name != 'release'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Pack the package
        run: |
          mkdir release
          cd node/typescript
          npm ci
          npm pack --pack-destination ../../release
      - name: Install and import it
        run: |
          mkdir "$RUNNER_TEMP/project"
          cd "$RUNNER_TEMP/project"
          npm init --yes
          npm install "$GITHUB_WORKSPACE"/release/*.tgz
          node --input-type=module --eval 'import { Memory } from "folklore-memory"'
      - uses: actions/upload-artifact@v6
        with:
          name: npm
          path: release
          if-no-files-found: error

  # Runs after failed builds too, but not after failed tests. A build uploads its files last, so a failed one adds none.
  draft:
    if: ${{ !cancelled() && needs.tests.result == 'success' }}
    needs: [tests, build, sdist, npm]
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
      - name: Collect the files and check their version
        run: |
          mkdir -p artifacts release
          find artifacts -type f -exec cp {} release ';'
          if ! compgen -G 'release/folklore[_-]memory-*'; then
            echo "no package was built" >&2
            exit 1
          fi
          version=${GITHUB_REF_NAME#v}
          for package in release/folklore[_-]memory-*; do
            case ${package#*memory-} in
              "$version"-*.whl | "$version".tar.gz | "$version".tgz) ;;
              *)
                echo "the tag $GITHUB_REF_NAME does not match $package: check Cargo.toml and package.json" >&2
                exit 1
                ;;
            esac
          done
      - name: Draft the release
        env:
          IS_INCOMPLETE: ${{ contains(needs.*.result, 'failure') || contains(needs.*.result, 'cancelled') }}
        run: |
          notes="See CHANGELOG.md."
          if [[ $IS_INCOMPLETE == true ]]; then
            notes+=" Some builds failed, so their files are missing: $GITHUB_SERVER_URL/$GH_REPO/actions/runs/$GITHUB_RUN_ID"
          fi
          # Re-running a failed build runs this job again, and the release exists by then.
          is_draft=$(gh release view "$GITHUB_REF_NAME" --json isDraft --jq .isDraft || true)
          if [[ $is_draft == false ]]; then
            # A published file is never replaced.
            published=$(gh release view "$GITHUB_REF_NAME" --json assets --jq '.assets[].name')
            for file in release/*; do
              grep -qxF "${file#release/}" <<< "$published" || gh release upload "$GITHUB_REF_NAME" "$file"
            done
            exit 0
          fi
          if [[ $is_draft == true ]]; then
            gh release delete "$GITHUB_REF_NAME" --yes
          fi
          gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --notes "$notes"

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
      - name: Download the release's wheels and source distribution
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release download "$GITHUB_REF_NAME" --pattern '*.whl' --pattern 'folklore_memory-*.tar.gz' --dir dist
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          # A second attempt uploads the files that the first one did not.
          skip-existing: true
