name: tests
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  # The quick tests against the installed wheel, which is what users get.
  wheel:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    env:
      PYTHONUTF8: "1" # the tests read the manual and the specs with the default encoding
    steps:
      - run: git config --global core.autocrlf false # snapshots are compared byte for byte
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - name: Build and install the wheel
        run: |
          python -m pip wheel --no-deps --wheel-dir dist .
          python -m pip install --prefer-binary "$(ls dist/*.whl)[dev]"
      - name: Run the quick tests
        # pytest loads the wheel's plugin before it sees the checkout, so the tests import the wheel.
        run: pytest -n auto --dist worksteal -o pythonpath=

  ci:
    runs-on: ubuntu-24.04
    # `.ci/run` installs Debian's packages, and Ubuntu lacks some of them.
    container:
      image: debian:12
      options: --init
    timeout-minutes: 60
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates gcc git libc6-dev make
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
