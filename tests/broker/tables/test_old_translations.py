"""A file that the last release has translated from a JDBC sink's gives the same rows today."""

import json

import pytest

from release_ledgers import CASES
from release_translations import TRANSLATIONS, kept, run_translated


@pytest.mark.parametrize("case", TRANSLATIONS)
def test_a_translated_file_fills_the_tables_as_its_release_did(topics, postgres, tmp_path, case):
    release = [*CASES][-1]
    tables = json.loads(kept(release, case, "json").read_text())
    if case == "new-field-with-default":        # the older row gets the default, as from the sink; the release left it NULL
        tables["public.t"]["rows"][0]["tier"] = "3"
    assert run_translated(release, case, tmp_path, topics, postgres) == tables
