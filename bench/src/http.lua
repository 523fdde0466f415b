-- For wrk: payments of 1 between the load test's accounts, each with a new UUIDv7.
-- Arguments: API key, accounts, merchants, payments in a request.

local headers, accounts, merchants, size
local ids, payer, parts = 0, 0, {}

function init(arguments)
  headers = { ["Authorization"] = "Bearer " .. arguments[1], ["Content-Type"] = "application/json" }
  accounts, merchants, size = tonumber(arguments[2]), tonumber(arguments[3]), tonumber(arguments[4])
  math.randomseed(os.time())
end

function request()
  local ms = os.time() * 1000
  local format = string.format(
    '{"id":"%08x-%04x-7000-8%03x-%%012x","payer":"loadtest-u%%d","payee":"loadtest-m%%d","amount":"1","currency":"GBP"}',
    math.floor(ms / 65536), ms % 65536, math.random(4095))
  for index = 1, size do
    -- A prime step visits every account, in no order that a cache could use.
    ids, payer = ids + 1, (payer + 48271) % accounts
    parts[index] = string.format(format, ids, payer, math.random(merchants) - 1)
  end
  local body = size == 1 and parts[1] or "[" .. table.concat(parts, ",") .. "]"
  return wrk.format("POST", "/v1/payments", headers, body)
end

function done(summary, latency)
  local errors = summary.errors
  io.write(string.format('\n{"seconds":%f,"requests":%d,"errors":%d,"p50_ms":%f}\n',
    summary.duration / 1e6, summary.requests,
    errors.connect + errors.read + errors.write + errors.status + errors.timeout,
    latency:percentile(50) / 1000))
end
