-- For wrk: payments of 1 between the load test's accounts, each with a new UUIDv7.
-- Arguments: API key, accounts, merchants, payments in a request.
--
-- wrk shares the cores with the cluster, so most of each payment's text is made in advance. An id has
-- the time, a number of this run, the number of the request, and that of the payer.

local head, size, run
local ends, first, requests = {}, 1, 0

function init(arguments)
  local accounts, merchants = tonumber(arguments[2]), tonumber(arguments[3])
  head = "POST /v1/payments HTTP/1.1\r\nHost: " .. wrk.host .. "\r\nAuthorization: Bearer "
    .. arguments[1] .. "\r\nContent-Type: application/json\r\nContent-Length: "
  math.randomseed(os.time())
  size, run = tonumber(arguments[4]), math.random(4095)
  for index = 1, accounts do
    -- A prime step visits every account, in no order that a cache could use.
    local payer = index * 48271 % accounts
    ends[index] = string.format(
      '%06x","payer":"loadtest-u%d","payee":"loadtest-m%d","amount":"1","currency":"GBP"}',
      payer, payer, math.random(merchants) - 1)
  end
end

function request()
  local ms = os.time() * 1000
  requests = requests + 1
  first = first + 2 * size - 1 <= #ends and first + size or 1
  local start = string.format('{"id":"%08x-%04x-7%03x-8000-%06x', math.floor(ms / 65536), ms % 65536, run, requests)
  local body = start .. table.concat(ends, "," .. start, first, first + size - 1)
  if size > 1 then
    return head .. #body + 2 .. "\r\n\r\n[" .. body .. "]"
  end
  return head .. #body .. "\r\n\r\n" .. body
end

function done(summary, latency)
  local errors = summary.errors
  io.write(string.format('\n{"seconds":%f,"requests":%d,"errors":%d,"p50_ms":%f}\n',
    summary.duration / 1e6, summary.requests,
    errors.connect + errors.read + errors.write + errors.status + errors.timeout,
    latency:percentile(50) / 1000))
end
