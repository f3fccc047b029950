# A template for ../recipe_clients.ts.
import os
import sys
from concurrent.futures import ThreadPoolExecutor

from sqlalchemy import create_engine, text

url = "mysql+pymysql://{DB_USER}:{DB_PASSWORD}@{DB_HOST}:{DB_PORT}/".format_map(os.environ)
engine = RECIPE

def request(number, *statements):
    result = "ok"
    try:
        with engine.begin() as connection:
            for statement in statements:
                # The block commits. After an earlier COMMIT, its error would seem to be that of the write.
                if statement not in ("BEGIN", "COMMIT"):
                    connection.execute(text(statement))
    except Exception as error:
        result = repr(getattr(error, "orig", error))
    os.write(1, f"{number} {result}\n".encode())


with ThreadPoolExecutor(8) as threads:
    for line in sys.stdin:
        threads.submit(request, *line.strip().split(";"))
