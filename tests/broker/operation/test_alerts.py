"""Prometheus's promtool accepts tools/prometheus/alerts.yml, and its alerts fire when they should."""

import json
import subprocess

from kafka import cache_dir
from manual import TOP

RULES = TOP / "tools/prometheus/alerts.yml"


def promtool(*arguments):
    done = subprocess.run([cache_dir() / "promtool/promtool", *arguments], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def test_promtool_accepts_the_rules():
    promtool("check", "rules", "--lint-fatal", RULES)


def test_a_restart_is_no_alert_but_a_failure_and_a_first_warning_are(tmp_path):
    def firing(minute, *names):
        return {"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": f"{minute}m",
                "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in names]}

    (tmp_path / "cases.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [
            {"series": 'oncesink_up{job_name="orders"}', "values": "1 0 1 1 0 0 0"},
            {"series": 'oncesink_copy_warnings_total{job_name="orders",kind="cascade"}', "values": "_ _ _ 1 1 1 1"}],
        "promql_expr_test": [firing(1), firing(2), firing(3, "OncesinkFirstCopyWarning"),
                             firing(6, "OncesinkFirstCopyWarning", "OncesinkFailed")]}]}))
    promtool("test", "rules", tmp_path / "cases.yml")
