%% Takes the queued messages from one RabbitMQ to another, for "data move --convert". rabbitmq.sh compiles this
%% inside a broker that has no clients. rabbitmqctl exports users, queues and bindings, but no messages.
%%
%% The file "messages" has one term for each message, after its size in four bytes, and then {done, Count}.
-module(messages).
-export([export/1, import/1]).

-include_lib("amqp_client/include/amqp_client.hrl").

-define(UNCONFIRMED_MAX, 200).
-define(CONFIRM_MS, 120000).

%% ---- export ----

%% No message is acknowledged, so all of them stay in the old folder. Nor does one expire while it is unacknowledged.
export(Folder) ->
    {ok, File} = file:open(filename:join(Folder, "messages"), [write, raw, binary, delayed_write]),
    Channels = maps:from_list([{Host, open_channel(Host)} || Host <- rabbit_vhost:list_names()]),
    Count = drain_all(File, Channels, [name_queue(Queue) || Queue <- rabbit_amqqueue:list()], 0, 0),
    write(File, {done, Count}),
    ok = file:close(File),
    {exported, Count}.

open_channel(Host) ->
    {ok, Connection} = amqp_connection:start(#amqp_params_direct{virtual_host = Host}),
    {ok, Channel} = amqp_connection:open_channel(Connection),
    Channel.

name_queue(Queue) ->
    #resource{virtual_host = Host, name = Name} = amqqueue:get_name(Queue),
    amqqueue:get_type(Queue) =/= rabbit_stream_queue orelse error({a_stream_cannot_be_exported, Host, Name}),
    {Host, Name}.

%% A message that expires in one queue may reach another that was read already. So two passes must find none.
drain_all(_, _, _, Count, 2) ->
    Count;
drain_all(File, Channels, Queues, Count, EmptyPasses) ->
    case lists:sum([drain(File, maps:get(Host, Channels), Host, Name, 0) || {Host, Name} <- Queues]) of
        0 -> drain_all(File, Channels, Queues, Count, EmptyPasses + 1);
        More -> drain_all(File, Channels, Queues, Count + More, 0)
    end.

drain(File, Channel, Host, Name, Count) ->
    case amqp_channel:call(Channel, #'basic.get'{queue = Name}) of
        #'basic.get_empty'{} ->
            Count;
        {#'basic.get_ok'{exchange = Exchange, routing_key = Key}, #amqp_msg{props = Properties, payload = Body}} ->
            write(File, {Host, Name, Exchange, Key, Properties, Body}),
            drain(File, Channel, Host, Name, Count + 1)
    end.

write(File, Term) ->
    Bytes = term_to_binary(Term),
    ok = file:write(File, [<<(byte_size(Bytes)):32>>, Bytes]).

%% ---- import ----

import(Folder) ->
    {ok, Definitions} = file:read_file(filename:join(Folder, "definitions.json")),
    ok = rabbit_auth_backend_internal:delete_user(<<"guest">>, <<"covey">>), % unless the old broker had it too
    ok = rabbit_definitions:import_raw(Definitions),
    {ok, File} = file:open(filename:join(Folder, "messages"), [read, raw, binary, read_ahead]),
    {imported, load(File, 0, 0, rabbit_queue_type:init())}.

load(File, Count, Unconfirmed, Queues) when Unconfirmed >= ?UNCONFIRMED_MAX ->
    load(File, Count, 0, await_confirms(Unconfirmed, Queues));
load(File, Count, Unconfirmed, Queues) ->
    case read(File) of
        {done, Count} ->
            await_confirms(Unconfirmed, Queues),
            Count;
        {Host, Name, Exchange, Key, Properties, Body} ->
            {ok, Queue} = rabbit_amqqueue:lookup(rabbit_misc:r(Host, queue, Name)),
            Content = rabbit_basic:build_content(Properties, Body),
            {ok, Next, _} = deliver(Queue, rabbit_misc:r(Host, exchange, Exchange), Key, Content, Count + 1, Queues),
            load(File, Count + 1, Unconfirmed + 1, Next)
    end.

read(File) ->
    {ok, <<Size:32>>} = file:read(File, 4),
    {ok, Bytes} = file:read(File, Size),
    binary_to_term(Bytes).

%% A message must keep its exchange and its routing key, and yet reach only its own queue. No client can publish so.
deliver(Queue, Exchange, Key, Content, Number, Queues) ->
    case erlang:function_exported(rabbit_queue_type, deliver, 4) of
        true ->
            {ok, Message} = mc_amqpl:message(Exchange, Key, Content),
            rabbit_queue_type:deliver([Queue], Message, #{correlation => Number}, Queues);
        false -> % RabbitMQ 3.10, for another word size
            {ok, Message} = rabbit_basic:message(Exchange, Key, Content),
            rabbit_queue_type:deliver([Queue], rabbit_basic:delivery(false, true, Message, Number), Queues)
    end.

await_confirms(0, Queues) ->
    Queues;
await_confirms(Unconfirmed, Queues) ->
    receive
        {'$gen_cast', {queue_event, Name, Event}} ->
            {ok, Next, Actions} = rabbit_queue_type:handle_event(Name, Event, Queues),
            lists:keymember(rejected, 1, Actions) andalso error({a_queue_refuses_its_messages, Name}),
            await_confirms(Unconfirmed - lists:sum([length(Numbers) || {settled, _, Numbers} <- Actions]), Next)
    after ?CONFIRM_MS ->
        error({messages_without_confirmation, Unconfirmed})
    end.
