"""All C files compile for arm64 without a warning, and the unit tests pass under qemu.

The compiler and the libraries are those of a bare Debian 13, so this machine gets no foreign
architecture. The compiler is clang 22, since Debian 13's cross GCC is too old: it only supplies the
linker and the runtime. CMake comes from conda-forge, and builds librdkafka with that compiler. qemu
keeps the host's order of memory accesses: a missing barrier doesn't show here.
"""

import shutil
import subprocess

from bare_debian import BareDebian
from machine import CHECKOUT

TOOLS = "clang-22 g++-aarch64-linux-gnu libc6-dev-arm64-cross ninja-build patch pkgconf-bin qemu-user"
FOR_ARM64 = """libcmocka-dev libcurl4-openssl-dev libjemalloc-dev liblz4-dev libmicrohttpd-dev libpq-dev
    libsasl2-dev libsqlite3-dev libssl-dev libyyjson-dev libzstd-dev pkgconf zlib1g-dev""".split()
STEP_S_MAX = 3000
READS = "c"     # for resume.py


def test_it_compiles_and_the_unit_tests_pass(tmp_path):
    debian = BareDebian("trixie", tmp_path)
    try:
        shutil.copytree(CHECKOUT, debian.path("/source"), symlinks=True,
                        ignore=shutil.ignore_patterns("build", ".git"))
        subprocess.run(["micromamba", "create", "-q", "-y", "-p", debian.path("/usr/local/cmake"),
                        "--override-channels", "-c", "conda-forge", "cmake=4.4"], check=True)
        for step in (
            "ln -s ../cmake/bin/cmake ../cmake/bin/ctest /usr/local/bin/",
            "dpkg --add-architecture arm64; apt-get -q update",
            f"apt-get -qy install --no-install-recommends {TOOLS} " + " ".join(f"{name}:arm64" for name in FOR_ARM64),
            "CC='clang-22 --target=aarch64-linux-gnu' CXX='clang++-22 --target=aarch64-linux-gnu'"
            " PKG_CONFIG=aarch64-linux-gnu-pkg-config cmake -S /source -B /build -G Ninja"
            " -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_CROSSCOMPILING_EMULATOR=qemu-aarch64"
            " -DCMAKE_BUILD_TYPE=Debug -DCMAKE_COMPILE_WARNING_AS_ERROR=ON -DONCESINK_FAILPOINTS=ON -DONCESINK_HARDENING=ON",
            "grep -c -e -mbranch-protection /build/compile_commands.json",
            "ninja -C /build -j $(nproc) -k 0 --quiet",
            "qemu-aarch64 /build/oncesinkd --version",
            "mount -t devpts devpts /dev/pts; "     # some tests open a terminal
            "ctest --test-dir /build -R ^unit/ -j $(nproc) --no-tests=error --output-on-failure",
        ):
            print(debian.run(step, timeout_s=STEP_S_MAX).stdout)
    finally:
        shutil.rmtree(debian.root)
