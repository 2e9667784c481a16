"""sanitizers.py, with a program that has real faults."""

import os
import pathlib
import re
import subprocess
import sys

import sanitizers

PROGRAM = """
#include <stdlib.h>
int main(int count, char **words) {
    char *bytes = malloc(1);
    switch (words[1][0]) {
    case 'o': bytes[1] = 0; break;
    case 'u': count += 2147483647; break;
    case 'l': for (int i = 0; i < 100; i++) bytes = malloc(1);
    }
    free(bytes);
    return 1;
}
"""
TESTS = """
import pytest, subprocess

@pytest.mark.parametrize("fault", ["overflow", "none", "undefined", "leak"])
def test_it_refuses(fault):
    assert subprocess.run(["./a.out", fault], stderr=subprocess.DEVNULL).returncode != 0
"""


def test_a_report_fails_a_test_that_expects_an_error(tmp_path):
    subprocess.run(["clang-22", "-fsanitize=address,undefined", "-xc", "-"], input=PROGRAM, text=True, cwd=tmp_path, check=True)
    (tmp_path / "test_faults.py").write_text(TESTS)
    ran = subprocess.run([sys.executable, "-m", "pytest", "-p", "sanitizers"], cwd=tmp_path, capture_output=True, text=True,
                         env={**os.environ, "PYTHONPATH": pathlib.Path(sanitizers.__file__).parent})
    assert ran.returncode == 1, ran
    assert re.findall(r"^ERROR \S+\[(\w+)\]", ran.stdout, re.M) == ["overflow", "undefined", "leak"], ran.stdout
    assert all(words in ran.stdout for words in ("heap-buffer-overflow", "signed integer overflow", "Direct leak"))
