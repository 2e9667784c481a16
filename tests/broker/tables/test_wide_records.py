"""The work for a record grows with its fields, and no faster."""

import json
import pathlib
import re
import subprocess

import pytest

from kafka import free_ports
from service import PRESET, program

pytestmark = pytest.mark.skipif(PRESET in ("asan", "tsan"), reason="Valgrind can't run a program that has a sanitizer")


def instructions(folder: pathlib.Path, fields: int, records: int) -> int:
    row = {f"field_{at}": at for at in range(fields)}
    schema = {"type": "struct", "fields": [{"field": name, "type": "int32"} for name in row]}
    value = json.dumps({"schema": schema, "payload": row}, separators=(",", ":"))
    ran = subprocess.run(["valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null", program("oncesinkd"),
                          "--try", "-b", f"127.0.0.1:{free_ports(1)[0]}", "-t", "wide", "--table", "wide"],
                         input=f"{json.dumps({'payload': value})}\n" * records, cwd=folder, text=True, capture_output=True, check=True)
    assert f"records read: {records}" in ran.stdout + ran.stderr and f"field_{fields - 1}" in ran.stdout, ran.stderr
    return int(re.search(r"I +refs: +([\d,]+)", ran.stderr)[1].replace(",", ""))


def test_a_new_table_s_columns_are_learned_in_linear_time(tmp_path):
    few, many = (instructions(tmp_path, fields, 21) - instructions(tmp_path, fields, 1) for fields in (60, 600))
    assert many < 15 * few
