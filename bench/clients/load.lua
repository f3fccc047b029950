-- The load of bench/clients/loads.ts for sysbench: one connection per thread, replaced after an error.
-- Prints "ok NUMBER" or "failed NUMBER ERROR" per request.
sysbench.cmdline.options = { table = { "Table", "" }, first = { "First number", 0 } }

function thread_init()
  io.stdout:setvbuf("line")
  driver = sysbench.sql.driver()
  count = 0
end

local function request(number)
  connection = connection or driver:connect()
  local read = string.format("SELECT number FROM %s WHERE number = %d", sysbench.opt.table, number)
  local transaction = count % 2 == 1
  if transaction then
    connection:query("BEGIN")
    connection:query(read)
  end
  connection:query(string.format("INSERT INTO %s VALUES (%d)", sysbench.opt.table, number))
  if transaction then
    connection:query(read)
    connection:query("COMMIT")
  end
end

function event()
  count = count + 1
  local number = sysbench.opt.first + count * sysbench.opt.threads + sysbench.tid
  local ok = pcall(request, number)
  io.stdout:write(string.format(ok and "ok %d\n" or "failed %d SQL error\n", number))
  if not ok and connection then
    pcall(connection.disconnect, connection)
    connection = nil
  end
end
