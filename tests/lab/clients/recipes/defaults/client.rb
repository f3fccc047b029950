# Ruby's mysql2 has no pool, so this uses that of Active Record.
require "active_record"

login = %w[host port username password].zip(ENV.values_at("DB_HOST", "DB_PORT", "DB_USER", "DB_PASSWORD"))
ActiveRecord::Base.establish_connection(adapter: "mysql2", **login.to_h.transform_keys(&:to_sym))
$stdout.sync = true

$stdin.each_line do |line|
  Thread.new(*line.strip.split(";")) do |number, *statements|
    ActiveRecord::Base.connection_pool.with_connection do |connection|
      statements.each { |statement| connection.execute(statement) }
    end
    $stdout.write("#{number} ok\n")
  rescue StandardError => error
    $stdout.write("#{number} #{error.message.tr("\n", " ")}\n")
  end
end
