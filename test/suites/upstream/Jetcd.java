// SPDX-License-Identifier: Apache-2.0
//
// Uses each part of jetcd, the client for Java, whose own tests need Docker. Prints "passed NAME" or "failed NAME:
// MESSAGE" for each. Argument: an endpoint, such as http://127.0.0.1:2379.
import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.Response;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.DeleteOption;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.LeaseOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchEvent;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

public class Jetcd {
    interface Check {
        void run() throws Exception;
    }

    static Client client;

    static ByteSequence bytes(String text) {
        return ByteSequence.from(text, UTF_8);
    }

    static <T> T answer(Future<T> call) throws Exception {
        return call.get(30, TimeUnit.SECONDS);
    }

    static void expect(Object wanted, Object found) {
        if (!wanted.equals(found)) {
            throw new AssertionError("expected " + wanted + ", got " + found);
        }
    }

    static void check(String name, Check check) {
        try {
            check.run();
            System.out.println("passed " + name);
        } catch (Exception | AssertionError problem) {
            System.out.println("failed " + name + ": " + problem.getMessage());
        }
    }

    static void keys() throws Exception {
        var kv = client.getKVClient();
        for (String name : List.of("a", "b", "c")) {
            answer(kv.put(bytes("j/" + name), bytes(name)));
        }
        var prefix = GetOption.builder().isPrefix(true).withSortOrder(GetOption.SortOrder.DESCEND)
            .withSortField(GetOption.SortTarget.MOD).withLimit(2).build();
        var found = answer(kv.get(bytes("j/"), prefix));
        expect(List.of("c", "b"), found.getKvs().stream().map(one -> one.getValue().toString(UTF_8)).toList());
        expect(3L, found.getCount());
        expect(3L, answer(kv.delete(bytes("j/"), DeleteOption.builder().isPrefix(true).build())).getDeleted());
    }

    static void transactions() throws Exception {
        var kv = client.getKVClient();
        var isNew = new Cmp(bytes("t"), Cmp.Op.EQUAL, CmpTarget.version(0));
        for (boolean wanted : List.of(true, false)) {
            expect(wanted, answer(kv.txn().If(isNew).Then(Op.put(bytes("t"), bytes("1"), PutOption.DEFAULT))
                .Else(Op.get(bytes("t"), GetOption.DEFAULT)).commit()).isSucceeded());
        }
        answer(kv.delete(bytes("t")));
    }

    static void leases() throws Exception {
        var leases = client.getLeaseClient();
        long id = answer(leases.grant(100)).getID();
        answer(client.getKVClient().put(bytes("l"), bytes("1"), PutOption.builder().withLeaseId(id).build()));
        expect(100L, answer(leases.keepAliveOnce(id)).getTTL());
        expect(List.of(bytes("l")),
            answer(leases.timeToLive(id, LeaseOption.builder().withAttachedKeys().build())).getKeys());
        answer(leases.revoke(id));
        expect(0L, answer(client.getKVClient().get(bytes("l"))).getCount());
    }

    static void watches() throws Exception {
        BlockingQueue<WatchEvent> events = new LinkedBlockingQueue<>();
        var kv = client.getKVClient();
        long first = revision(answer(kv.put(bytes("w"), bytes("1"))));
        var options = WatchOption.builder().withRevision(first).withPrevKV(true).build();
        try (var watcher = client.getWatchClient().watch(bytes("w"), options, one -> events.addAll(one.getEvents()))) {
            answer(kv.put(bytes("w"), bytes("2")));
            answer(kv.delete(bytes("w")));
            for (String wanted : List.of("PUT 1", "PUT 2", "DELETE ")) {
                WatchEvent event = events.poll(30, TimeUnit.SECONDS);
                expect(wanted, event.getEventType() + " " + event.getKeyValue().getValue().toString(UTF_8));
            }
        }
    }

    static long revision(Response answer) {
        return answer.getHeader().getRevision();
    }

    static void history() throws Exception {
        var kv = client.getKVClient();
        long first = revision(answer(kv.put(bytes("h"), bytes("1"))));
        answer(kv.put(bytes("h"), bytes("2")));
        KeyValue old = answer(kv.get(bytes("h"), GetOption.builder().withRevision(first).build())).getKvs().get(0);
        expect("1", old.getValue().toString(UTF_8));
        answer(kv.delete(bytes("h")));
    }

    static void members() throws Exception {
        expect(3, answer(client.getClusterClient().listMember()).getMembers().size());
    }

    static void locks() throws Exception {
        long id = answer(client.getLeaseClient().grant(100)).getID();
        var key = answer(client.getLockClient().lock(bytes("lock"), id)).getKey();
        answer(client.getLockClient().unlock(key));
    }

    static void elections() throws Exception {
        long id = answer(client.getLeaseClient().grant(100)).getID();
        var leader = answer(client.getElectionClient().campaign(bytes("boss"), id, bytes("me"))).getLeader();
        answer(client.getElectionClient().resign(leader));
    }

    public static void main(String[] arguments) {
        client = Client.builder().endpoints(arguments[0]).build();
        check("keys", Jetcd::keys);
        check("transactions", Jetcd::transactions);
        check("leases", Jetcd::leases);
        check("watches", Jetcd::watches);
        check("history", Jetcd::history);
        check("members", Jetcd::members);
        check("locks", Jetcd::locks);
        check("elections", Jetcd::elections);
        System.exit(0);
    }
}
