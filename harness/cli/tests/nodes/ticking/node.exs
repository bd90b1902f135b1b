# An echo node that sends its current time and a random number to a random peer every 100 ms.
defmodule Ticking do
  def field(line, name) do
    case Regex.run(~r/"#{name}":("[^"]*"|\[[^\]]*\]|[^,}]*)/, line) do
      [_, value] -> value
      nil -> "null"
    end
  end

  def send_to(node_id, dest, body), do: IO.puts(~s({"src":#{node_id},"dest":#{dest},"body":{#{body}}}))

  def tick(node_id, peers) do
    Process.sleep(100)
    random = :rand.uniform(1_000_000)
    body = ~s("type":"tick","time":#{System.os_time()},"random":#{random})
    send_to(node_id, Enum.at(peers, rem(random, length(peers))), body)
    tick(node_id, peers)
  end

  def handle(line, node_id) do
    type = String.trim(field(line, "type"), "\"")
    node_id = if type == "init", do: field(line, "node_id"), else: node_id

    if type != "tick" do
      body = ~s("type":"#{type}_ok","in_reply_to":#{field(line, "msg_id")},"echo":#{field(line, "echo")})
      send_to(node_id, field(line, "src"), body)
    end

    if type == "init" do
      [peers] = tl(Regex.run(~r/\[(.*)\]/, field(line, "node_ids")))
      spawn(fn -> tick(node_id, String.split(peers, ",")) end)
    end

    node_id
  end
end

Enum.reduce(IO.stream(:stdio, :line), "null", &Ticking.handle/2)
