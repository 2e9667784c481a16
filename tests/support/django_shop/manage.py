"""A small Django project, which test_mysql_guide.py moves from MySQL to PostgreSQL.

    SHOP_DATABASE=mysql://root@127.0.0.1:3306/shop SHOP_RELEASE=1 python manage.py COMMAND

COMMAND is a function of store/life.py, or one of Django's own. Release 2 has one more migration than release 1.
`tools/setup full` makes a Python with the packages of requirements.txt.
"""

import os
import sys
import urllib.parse

import django
import pymysql
from django.conf import settings
from django.core.management import execute_from_command_line


def main() -> None:
    address = urllib.parse.urlsplit(os.environ["SHOP_DATABASE"])
    pymysql.install_as_MySQLdb()
    settings.configure(
        RELEASE=int(os.environ["SHOP_RELEASE"]), SECRET_KEY="for tests", USE_TZ=True, TIME_ZONE="America/New_York",
        DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
        INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "store"],
        DATABASES={"default": {
            "ENGINE": f"django.db.backends.{address.scheme}", "HOST": address.hostname, "PORT": address.port,
            "USER": address.username, "PASSWORD": address.password or "", "NAME": address.path[1:],
            # Django sends times in UTC, and MySQL reads a `timestamp` in the session's zone.
            "OPTIONS": {"init_command": "SET time_zone = '+00:00'"} if address.scheme == "mysql" else {}}})
    django.setup()

    from store.life import COMMANDS     # models can't be imported earlier
    if sys.argv[1] in COMMANDS:
        COMMANDS[sys.argv[1]](*sys.argv[2:])
    else:
        execute_from_command_line()


if __name__ == "__main__":
    main()
