# The pool of Connector/Python. With an argument, it uses autocommit and the pure driver, and works for
# that many seconds between a write and the return of its connection.
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from mysql.connector.pooling import MySQLConnectionPool

login = {key: os.environ[f"DB_{key.upper()}"] for key in ("host", "port", "user", "password")}
work = float(sys.argv[1]) if sys.argv[1:] else 0
pool = MySQLConnectionPool(**login, **({"autocommit": True, "use_pure": True} if work else {}))


def request(number, *statements):
    result = "ok"
    try:
        with pool.get_connection() as connection:
            cursor = connection.cursor(buffered=True)
            for statement in statements:
                cursor.execute(statement)
            if not work and statements[-1] != "COMMIT":
                connection.commit()
            time.sleep(work)
    except Exception as error:
        result = repr(error)
    os.write(1, f"{number} {result}\n".encode())


with ThreadPoolExecutor(pool.pool_size) as threads:
    for line in sys.stdin:
        threads.submit(request, *line.strip().split(";"))
