-- Puts `Connection: close` into the first answer of a connection, if that is HTTP/1. The client then opens a new connection for its next request,
-- which follows the app to the other cluster. No other byte is changed (docs/decisions/0120-a-relay-asks-clients-to-reconnect.md).

-- Whether the next request needs this connection: a login by NTLM or Kerberos, or the pairing of HomeKit.
local function needs_its_connection(head)
    return head:find("authenticate:%s*ntlm") or head:find("authenticate:%s*negotiate") or head:find("application/pairing+tlv8", 1, true)
end

-- `head`: the status line and the headers, each with its line end.
local function with_close(head)
    local others = head:gsub("[^\n]*\n", function(line)
        local value = line:lower():match("^connection:%s*([%a-]+)%s*$")
        return (value == "keep-alive" or value == "close") and "" or line
    end)
    return others .. "Connection: close\r\n"
end

-- After `act.YIELD`, HAProxy calls the action again when more has arrived.
local function wait_for_more(channel)
    return channel:may_recv() and act.YIELD or act.CONTINUE
end

core.register_action("no-reuse", { "tcp-res" }, function(txn)
    while txn.res:input() > 0 do
        local received = txn.res:data()
        local status = tonumber(received:match("^HTTP/1%.[01] (%d%d%d)") or "")
        if not status or status == 101 then
            return act.CONTINUE
        end
        local end_of_headers, end_of_head = received:find("\n\r?\n")
        if not end_of_head then
            break
        end
        if status >= 200 then
            local head = received:sub(1, end_of_headers)
            if not needs_its_connection(head:lower()) then
                txn.res:set(with_close(head), 0, #head)
            end
            return act.CONTINUE
        end
        txn.res:forward(end_of_head) -- the client may wait for this `100 Continue`
    end
    return wait_for_more(txn.res)
end)
