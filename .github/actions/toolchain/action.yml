# SPDX-License-Identifier: Apache-2.0
name: Toolchain
description: Gives a container of Debian the GCC, CMake and Python that zraft needs
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    # The files of the checkout belong to the runner's user, and not to root.
    - run: git config --system --add safe.directory '*' && tools/install_toolchain.sh
      shell: bash
