# Django with PyMySQL. By default, it connects for each request.
import os
import sys
from concurrent.futures import ThreadPoolExecutor

import django
import pymysql
from django.conf import settings
from django.core import signals
from django.db import connection

pymysql.install_as_MySQLdb()
login = {key: os.environ[f"DB_{key}"] for key in ("HOST", "PORT", "USER", "PASSWORD")}
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.mysql", **login}})
django.setup()


def request(number, *statements):
    result = "ok"
    try:
        signals.request_started.send(None)
        try:
            with connection.cursor() as cursor:
                for statement in statements:
                    cursor.execute(statement)
        finally:
            signals.request_finished.send(None)
    except Exception as error:
        result = repr(error)
    os.write(1, f"{number} {result}\n".encode())


with ThreadPoolExecutor(8) as threads:
    for line in sys.stdin:
        threads.submit(request, *line.strip().split(";"))
