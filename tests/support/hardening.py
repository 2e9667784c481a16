"""Whether programs have the hardening that tools/README.md describes."""

import re
import subprocess

PROGRAMS = ("oncesinkd", "oncesink-recover", "oncesink-simulate")
MARKS = {"stack protector": r"__stack_chk_fail", "_FORTIFY_SOURCE": r"__v?snprintf_chk", "PIE": r"FLAGS_1.* PIE",
         "RELRO": r"GNU_RELRO", "immediate binding": r"FLAGS.*NOW", "a stack without code": r"GNU_STACK.* RW +0x"}
OPTIONS = ("-fstack-protector-strong", "-fstack-clash-protection", "-fcf-protection|-mbranch-protection")


def readelf(*arguments):
    return subprocess.check_output(["readelf", "--wide", *arguments], text=True)


def assert_linked_hardened(folder):
    """The programs may be stripped."""
    for program in PROGRAMS:
        elf = readelf("--segments", "--dynamic", "--dyn-syms", folder / program)
        lacks = [name for name, mark in MARKS.items() if not re.search(mark, elf)]
        assert not lacks, f"{program} lacks {lacks}"


def assert_compiled_hardened(build):
    """One hardened file is enough for a mark. But gcc notes the options of each file for the debugger."""
    notes = readelf("--debug-dump=info", "--dwarf-depth=1", build / "oncesinkd")
    # Debian's readelf doesn't know the attributes for the language's version.
    files = re.findall(r"DW_AT_producer.*(GNU .*)\n(?:.*(?:DW_AT_language|Unknown AT).*\n)+.*DW_AT_name.*: (.*)", notes)
    for part in ("src/base/err.c", "rdkafka_broker.c", "yyjson.c"):
        options, = [options for options, name in files if name.endswith(part)]
        lacks = [option for option in OPTIONS if not re.search(option, options)]
        assert not lacks, f"{part} lacks {lacks}"
