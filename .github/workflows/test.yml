# tools/test for each change, and tools/test --more each night, with a new seed.
# No forge has run this file yet. `tools/test workflow` checks it with actionlint.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "23 2 * * *"

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: debian:12
      # Some tests mount file systems, and start a systemd of their own.
      options: --privileged --init --shm-size=2g
    env:
      LANG: C.UTF-8
    steps:
      - name: Install git, which the tests need for the history
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install GCC, CMake, Python, Java and Maven, since Debian's are too old
        run: tools/toolchain test /usr/local
      - run: tools/test
      - if: ${{ github.event_name == 'schedule' && !cancelled() }}
        run: tools/test --more
        env:
          ONCESINK_SEED: ${{ github.run_number }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: test-logs
          path: build/test-logs
