<?php
// A template for ../recipe_clients.ts.
function request(string $statement): void
{
    ["DB_HOST" => $host, "DB_PORT" => $port, "DB_USER" => $user, "DB_PASSWORD" => $password] = getenv();
    $dsn = "mysql:host=$host;port=$port";
    $connection = RECIPE
    $connection->exec($statement);
}

while (($statement = fgets(STDIN)) !== false) {
    try {
        request($statement);
        echo "ok\n";
    } catch (PDOException $error) {
        echo $error->getMessage(), "\n";
    }
}
