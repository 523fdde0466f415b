-- For wrk: payments of 1 between the load test's accounts, each with a new UUIDv7.
-- Arguments: API key, accounts, merchants, payments in a request, and "ids" or one of these words.
-- With "keys", each payment has an idempotency key in place of its id.
-- With "texts", each single payment has a key, an order reference and metadata.
-- With "references", each batch has a new long reference, which is stored once for each payer.
--
-- An id has the time, a number of this run, the number of the request, and that of the payer.

local START = '{"id":"%08x-%04x-7%03x-8000-%06x'
local END = '%06x","payer":"loadtest-u%d","payee":"loadtest-m%d","amount":"1","currency":"GBP"}'
local KEY_START = '{"idempotency_key":"order-%x%04x-%03x-%06x'
local WHOLE = START .. END
local KEYED = '{"payer":"loadtest-u%d","payee":"loadtest-m%d","amount":"1","currency":"GBP"}'
local TEXTS = '{"reference":"%s","metadata":{"cart":"%d","channel":"web"},%s'
-- This prime visits every account, in no order that a cache could use.
local STEP = 48271

local head, accounts, merchants, run, has_keys, has_texts, has_references
local ends, first, requests = {}, 1, 0

-- `done` runs in another interpreter, and can read only the globals of the one thread.
size, problems = 0, 0
local sender

function setup(thread)
  sender = thread
end

-- A batch succeeds even if its payments fail. The search for `"problem":` begins at a rare letter.
local function count_problems(status, _, body)
  local at = status < 400 and body:find('blem":', 1, true)
  while at do
    problems, at = problems + 1, body:find('blem":', at + 1, true)
  end
end

function init(arguments)
  accounts, merchants, size = tonumber(arguments[2]), tonumber(arguments[3]), tonumber(arguments[4])
  head = "POST /v1/payments HTTP/1.1\r\nHost: " .. wrk.host .. "\r\nAuthorization: Bearer "
    .. arguments[1] .. "\r\nContent-Type: application/json\r\nContent-Length: "
  has_texts = arguments[5] == "texts"
  has_keys = has_texts or arguments[5] == "keys"
  response = has_keys and size > 1 and count_problems or nil
  has_references = arguments[5] == "references"
  math.randomseed(os.time())
  run = math.random(4095)
  -- wrk shares the cores with the cluster, so most of a batch is made in advance.
  for index = 1, size > 1 and accounts or 0 do
    local payer = index * STEP % accounts
    ends[index] = string.format(END, payer, payer, math.random(merchants) - 1)
  end
end

function request()
  local ms = os.time() * 1000
  local high, low = math.floor(ms / 65536), ms % 65536
  requests = requests + 1
  if size == 1 then
    local payer = requests * STEP % accounts
    if has_keys then
      local body = string.format(KEYED, payer, math.random(merchants) - 1)
      local key = string.format("order-%d-%d-%06d", os.time(), run, requests)
      body = has_texts and string.format(TEXTS, key, requests, body:sub(2)) or body
      return head .. #body .. "\r\nIdempotency-Key: " .. key .. "\r\n\r\n" .. body
    end
    local body = string.format(WHOLE, high, low, run, requests, payer, payer, math.random(merchants) - 1)
    return head .. #body .. "\r\n\r\n" .. body
  end
  first = first + 2 * size - 1 <= accounts and first + size or 1
  local start = string.format(has_keys and KEY_START or START, high, low, run, requests)
  if has_references then
    start = string.format('{"reference":"order-2026-12-%06d",', requests) .. start:sub(2)
  end
  local body = table.concat(ends, "," .. start, first, first + size - 1)
  return head .. #start + #body + 2 .. "\r\n\r\n[" .. start .. body .. "]"
end

function done(summary, latency)
  local errors, size = summary.errors, sender:get("size")
  local refused = errors.status * size + sender:get("problems")
  local lost = (errors.connect + errors.read + errors.write + errors.timeout) * size
  io.write(string.format('\n{"seconds":%f,"paid":%d,"failed":%d,"p50_ms":%f,"p99_ms":%f,"max_ms":%f}\n',
    summary.duration / 1e6, summary.requests * size - refused, refused + lost,
    latency:percentile(50) / 1000, latency:percentile(99) / 1000, latency.max / 1000))
end
