# The hosted runners lack the third-party data set, so they report its tests as skipped. .ci/run demands them.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # A release waits for this workflow.
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

env:
  CARGO_INCREMENTAL: "0"

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, suites: rust python dashboard }
          - { runner: macos-15, suites: rust python dashboard }
          - { runner: windows-2025, suites: rust python }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: rustup update stable
      - uses: Swatinem/rust-cache@v2
      - run: tests/run ${{ matrix.suites }}

  checks:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          # The rust-version of Cargo.toml. Pinned, because a newer Rust brings new lints.
          - name: lint
            toolchain: "1.100.1"
            command: .ci/lint
          - name: last release
            toolchain: stable
            command: tests/check-release.sh
          - name: local embedder
            toolchain: stable
            command: cargo test --locked --features local-embedder --test node local_embedder -- --include-ignored
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      RUSTUP_TOOLCHAIN: ${{ matrix.toolchain }}
    steps:
      - uses: actions/checkout@v6
        with:
          # A release is a commit.
          fetch-depth: 0
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.name }}
      - run: ${{ matrix.command }}

  book:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/book

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check
