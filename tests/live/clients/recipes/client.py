# A template for ../recipe_clients.ts.
import os
import sys

from sqlalchemy import create_engine, text
from sqlalchemy.exc import DBAPIError

url = "mysql+pymysql://{DB_USER}:{DB_PASSWORD}@{DB_HOST}:{DB_PORT}/".format_map(os.environ)
engine = RECIPE
for statement in sys.stdin:
    try:
        with engine.begin() as connection:
            connection.execute(text(statement))
        print("ok", flush=True)
    except DBAPIError as error:
        print(repr(error.orig), flush=True)
