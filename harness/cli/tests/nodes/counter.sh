#!/bin/sh
# A counter that stores its sum in lin-kv under the key given as its argument. Supports only one
# client at a time.
key=$1 next=0

field() { # NAME LINE: prints a field whose value is a number or a simple string
    value=${2#*\""$1"\":}
    value=${value%%[,\}]*}
    value=${value#\"}
    echo "${value%\"}"
}

send() { echo "{\"src\":\"$node_id\",\"dest\":\"$1\",\"body\":{$2}}"; }

rpc() { # BODY: sends a request to lin-kv and stores the response in $reply
    next=$((next + 1))
    send lin-kv "\"msg_id\":$next,\"key\":\"$key\",$1"
    read -r reply
}

while read -r line; do
    client=$(field src "$line") id=$(field msg_id "$line")
    case $line in
    *'"type":"init"'*)
        node_id=$(field node_id "$line")
        # Omits "from", because the key does not exist yet.
        rpc '"type":"cas","to":0,"create_if_not_exists":true'
        send "$client" "\"type\":\"init_ok\",\"in_reply_to\":$id"
        ;;
    *'"type":"add"'*)
        delta=$(field delta "$line")
        until rpc '"type":"read"'; sum=$(field value "$reply")
            rpc "\"type\":\"cas\",\"from\":$sum,\"to\":$((sum + delta))"
            [ "$(field type "$reply")" = cas_ok ]
        do :; done
        send "$client" "\"type\":\"add_ok\",\"in_reply_to\":$id"
        ;;
    *'"type":"read"'*)
        rpc '"type":"read"'
        send "$client" "\"type\":\"read_ok\",\"value\":$(field value "$reply"),\"in_reply_to\":$id"
        ;;
    esac
done
