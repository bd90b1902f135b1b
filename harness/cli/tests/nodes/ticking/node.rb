#!/usr/bin/env ruby
# An echo node that sends its current time and a random number to a random peer every 100 ms.
require "json"

$stdout.sync = true
lock = Mutex.new
node_id = peers = nil
send_to = lambda do |dest, body|
  lock.synchronize { puts JSON.generate({ src: node_id, dest: dest, body: body }) }
end

$stdin.each_line do |line|
  message = JSON.parse(line)
  body = message["body"]
  if body["type"] == "init"
    node_id, peers = body["node_id"], body["node_ids"]
    Thread.new do
      loop do
        sleep 0.1
        send_to.call(peers.sample, { type: "tick", time: Time.now.to_f, random: rand })
      end
    end
  end
  if body.key?("msg_id")
    send_to.call(message["src"], body.merge("type" => body["type"] + "_ok", "in_reply_to" => body["msg_id"]))
  end
end
