"""A file that the last release has translated from a JDBC sink's gives the same rows today."""

import json

import pytest

from release_ledgers import CASES
from release_translations import TRANSLATIONS, kept, run_translated


@pytest.mark.parametrize("case", TRANSLATIONS)
def test_a_translated_file_fills_the_tables_as_its_release_did(topics, postgres, tmp_path, case):
    release = [*CASES][-1]
    tables = json.loads(kept(release, case, "json").read_text())
    assert run_translated(release, case, tmp_path, topics, postgres) == tables
