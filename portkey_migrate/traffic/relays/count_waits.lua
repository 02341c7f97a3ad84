-- Counts the connections that wait at an entrance, for `waiting.py`. It reads no byte of them (facts/haproxy#counting-connections).

local SHORTEST_WAIT = 1 -- seconds. A busy app can take that long without any move
local KEPT_HOURS = 6

-- By NAMESPACE.SERVICE: when its latest connection came, and a tally for each second in which one came that was not let through at once.
local services = {}
-- HAProxy calls no action when it gives a connection up. But it drops the private data of that connection, which then leaves this weak table.
local held = setmetatable({}, { __mode = "k" })
local started

local function now()
    local time = core.now()
    return time.sec + time.usec / 1e6
end

local function forget_old_tallies()
    local oldest = now() - KEPT_HOURS * 3600
    for _, service in pairs(services) do
        for second in pairs(service.tallies) do
            if second < oldest then
                service.tallies[second] = nil
            end
        end
    end
end

core.register_task(function()
    started = now()
    while true do
        core.sleep(600)
        forget_old_tallies()
    end
end)

core.register_action("arrives", { "tcp-req" }, function(txn)
    local name = txn:get_var("txn.namespace") .. "." .. txn:get_var("txn.service")
    local came = now()
    local second = math.floor(came)
    local service = services[name] or { tallies = {} }
    local tally = service.tallies[second] or { unconnected = 0, waited = 0, longest = 0 }
    local connection = { service = service, tally = tally, came = came }
    services[name] = service
    service.latest = came
    service.tallies[second] = tally
    tally.unconnected = tally.unconnected + 1
    held[connection] = true
    txn:set_priv(connection)
end)

core.register_action("connects", { "tcp-res" }, function(txn)
    local connection = txn:get_priv()
    if not held[connection] then
        return
    end
    local tally = connection.tally
    local seconds = now() - connection.came
    held[connection] = nil
    tally.unconnected = tally.unconnected - 1
    if seconds >= SHORTEST_WAIT then
        tally.waited = tally.waited + 1
        tally.longest = math.max(tally.longest, seconds)
    elseif tally.unconnected + tally.waited == 0 then
        connection.service.tallies[math.floor(connection.came)] = nil
    end
end)

local function add(sum, service, since)
    sum.latest = math.max(sum.latest, service.latest)
    for second, tally in pairs(service.tallies) do
        if second >= since then
            sum.unconnected = sum.unconnected + tally.unconnected
            sum.waited = sum.waited + tally.waited
            sum.longest = math.max(sum.longest, tally.longest)
        end
    end
    for connection in pairs(held) do
        if connection.service == service and connection.came >= since then
            sum.held = sum.held + 1
        end
    end
end

local function gap(seconds)
    if seconds > KEPT_HOURS * 3600 then
        return "an entrance remembers only " .. KEPT_HOURS .. " hours"
    end
    return now() - seconds < started and "an entrance has restarted" or ""
end

-- Answers /waits/UID/SECONDS/NAME,NAME. HAProxy does not interrupt a fetch, so no connection changes the tables meanwhile.
core.register_fetches("waits", function(txn)
    local digits, names = txn.sf:path():match("/(%d+)/([^/]+)$")
    local seconds = tonumber(digits or "0")
    local sum = { held = 0, unconnected = 0, waited = 0, longest = 0, latest = started }
    collectgarbage()
    for name in (names or ""):gmatch("[^,]+") do
        if services[name] then
            add(sum, services[name], math.floor(now() - seconds))
        end
    end
    local form = '{"held": %d, "waited": %d, "longest": %.3f, "given_up": %d, "quiet": %.3f, "gap": "%s"}'
    return form:format(sum.held, sum.waited, sum.longest, sum.unconnected - sum.held, now() - sum.latest, gap(seconds))
end)
