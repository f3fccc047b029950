// The load of bench/clients/loads.ts on HikariCP, with the pool settings of docs/clients.md.
// Arguments: HOST:PORT TABLE FIRST_NUMBER. Prints "ok NUMBER" or "failed NUMBER ERROR" per request.
import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

public class PoolLoad {
  public static void main(String[] args) {
    System.setProperty("com.zaxxer.hikari.aliveBypassWindowMs", "0");
    HikariDataSource pool = new HikariDataSource();
    pool.setJdbcUrl("jdbc:mariadb://" + args[0]
        + "/?connectTimeout=5000&socketTimeout=30000&allowPublicKeyRetrieval=true");
    pool.setUsername(System.getenv("LOAD_USER"));
    pool.setPassword(System.getenv("LOAD_PASSWORD"));
    pool.setMaximumPoolSize(16);
    pool.setConnectionInitSql("DO IF(@@read_only, (SELECT 1 UNION SELECT 2), 0)");
    AtomicLong next = new AtomicLong(Long.parseLong(args[2]));
    ExecutorService threads = Executors.newCachedThreadPool();
    Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(
        () -> threads.execute(() -> request(pool, args[1], next.getAndIncrement())),
        0, 20, TimeUnit.MILLISECONDS);
  }

  static void request(HikariDataSource pool, String table, long number) {
    String read = "SELECT number FROM " + table + " WHERE number = " + number;
    String result = null;
    try (Connection connection = pool.getConnection();
        Statement statement = connection.createStatement()) {
      boolean transaction = number % 2 == 1;
      if (transaction) {
        statement.execute("BEGIN");
        statement.execute(read);
      }
      statement.execute("INSERT INTO " + table + " VALUES (" + number + ")");
      if (transaction) {
        statement.execute(read);
        statement.execute("COMMIT");
      }
      result = "ok " + number;
    } catch (SQLException error) {
      if (result == null) result = "failed " + number + " " + error.getMessage().replace('\n', ' ');
    }
    System.out.println(result);
  }
}
