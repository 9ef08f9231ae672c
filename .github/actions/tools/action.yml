name: Tools
description: Installs the releases of Java, Go, Node.js and GCC that the tests need. Ubuntu's are older.

runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache-dependency-path: "**/go.sum"
    - uses: actions/setup-node@v6
      with:
        node-version: "26"
    # The sysroot has the runner's release of glibc.
    - shell: bash
      run: |
        "$CONDA/bin/conda" create -q -y -p "$RUNNER_TEMP/gcc" --override-channels -c conda-forge gcc=16 sysroot_linux-64=2.39
        echo "$RUNNER_TEMP/gcc/bin" >>"$GITHUB_PATH"
