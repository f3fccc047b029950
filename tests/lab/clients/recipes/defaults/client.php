<?php
// The persistent connections of mysqli or PDO, which the argument names. PHP has no other pool.
function request(string $driver, array $statements): void
{
    ["DB_HOST" => $host, "DB_PORT" => $port, "DB_USER" => $user, "DB_PASSWORD" => $password] = getenv();
    $connection = $driver === "mysqli"
        ? new mysqli("p:$host", $user, $password, "", (int) $port)
        : new PDO("mysql:host=$host;port=$port", $user, $password, [PDO::ATTR_PERSISTENT => true]);
    foreach ($statements as $statement) {
        $connection->query($statement);
    }
}

while (($line = fgets(STDIN)) !== false) {
    $statements = explode(";", trim($line));
    $number = array_shift($statements);
    try {
        request($argv[1], $statements);
        echo "$number ok\n";
    } catch (Exception $error) {
        echo "$number ", $error->getMessage(), "\n";
    }
}
