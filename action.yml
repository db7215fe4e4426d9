name: dsmc
description: Check models against their expectations, and show each bug in the job summary.

inputs:
  paths:
    description: The folders and files to test, separated by white space.
    default: .
  options:
    description: Further options of `dsmc test`, separated by white space.
    default: ""

# An input reaches a script only through `env`. As an expression in `run`, it would be executed.
runs:
  using: composite
  steps:
    - id: python
      uses: actions/setup-python@v6
      with:
        python-version: "3.11"
        update-environment: false # the job's own steps keep their Python

    - id: install
      name: Install dsmc
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
      # With -P, no file of the repository can stand in for a module.
      run: |
        venv="$RUNNER_TEMP/dsmc-venv"
        scripts="$venv/bin"
        if [ "$RUNNER_OS" = Windows ]; then scripts="$venv/Scripts"; fi
        "$PYTHON" -P -m venv "$venv"
        "$scripts/python" -P -m pip install --quiet --disable-pip-version-check "$GITHUB_ACTION_PATH"
        echo "dsmc=$scripts/dsmc" >> "$GITHUB_OUTPUT"

    # A saved cache cannot be changed, so each run saves a new one, and restores the latest of its kind.
    - id: cache
      name: Name the cache
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
        ARGUMENTS: ${{ inputs.paths }} ${{ inputs.options }}
      run: |
        digest=$("$PYTHON" -P -c 'import os, zlib; print(zlib.crc32(os.environ["ARGUMENTS"].encode()), end="")')
        prefix="dsmc-$RUNNER_OS-$RUNNER_ARCH-$digest-"
        {
          echo "folder=$RUNNER_TEMP/dsmc-cache"
          echo "prefix=$prefix"
          echo "key=$prefix$GITHUB_RUN_ID-$GITHUB_RUN_ATTEMPT"
        } >> "$GITHUB_OUTPUT"

    - uses: actions/cache/restore@v5
      with:
        path: ${{ steps.cache.outputs.folder }}
        key: ${{ steps.cache.outputs.key }}
        restore-keys: ${{ steps.cache.outputs.prefix }}

    - id: test
      name: Test the models
      shell: bash
      env:
        DSMC: ${{ steps.install.outputs.dsmc }}
        DSMC_CACHE: ${{ steps.cache.outputs.folder }}
        PATHS: ${{ inputs.paths }}
        OPTIONS: ${{ inputs.options }}
      run: |
        set -o noglob
        # shellcheck disable=SC2086 # the inputs are meant to be split into words
        "$DSMC" test --github --jobs 0 $OPTIONS -- $PATHS

    - uses: actions/cache/save@v5
      if: ${{ !cancelled() && steps.test.outcome != 'skipped' }}
      with:
        path: ${{ steps.cache.outputs.folder }}
        key: ${{ steps.cache.outputs.key }}
