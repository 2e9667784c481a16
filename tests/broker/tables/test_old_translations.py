"""A file that a release has translated keeps that release's rules. Today's translation asks for the sinks' rules."""

import json

import pytest

from release_translations import TRANSLATIONS, WITH_TRANSLATIONS, kept, run_translated


@pytest.mark.parametrize("case", TRANSLATIONS)
@pytest.mark.parametrize("release", WITH_TRANSLATIONS)
def test_a_translated_file_fills_the_tables_as_its_release_did(topics, postgres, tmp_path, release, case):
    assert run_translated(release, case, tmp_path, topics, postgres) == json.loads(kept(release, case, "json").read_text())
