"""The release build. test_package.py and test_archive.py look at what is shipped."""

from hardening import assert_compiled_hardened, assert_linked_hardened
from machine import CHECKOUT


def test_the_release_is_hardened_with_its_static_libraries():
    assert_linked_hardened(CHECKOUT / "build/release")
    assert_compiled_hardened(CHECKOUT / "build/release")
