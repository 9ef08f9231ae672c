package org.apache.kafka.raft;

import static org.apache.kafka.raft.BridgedMessages.*;
import static org.apache.kafka.raft.BridgedRecords.LISTENER;
import static fencepost.bridge.Reflection.*;

import com.fasterxml.jackson.databind.JsonNode;
import java.lang.reflect.Method;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.FetchSnapshotRequestData;
import org.apache.kafka.common.protocol.*;

/** Connects a client to the simulated network. Before 4.4 a request carries its future; later the receiver returns one. */
@SuppressWarnings("unchecked")
final class BridgedNetwork {
    private static final Method HANDLE = method(KafkaRaftClient.class, "handle");

    private record Sent(RaftRequest.Outbound request, CompletableFuture<RaftMessage> future) { }

    private final Map<Integer, Sent> unanswered = new HashMap<>();
    private final BridgedReplica process;
    private final int mostRecords, mostSnapshotBytes;
    private int correlationId;

    BridgedNetwork(BridgedReplica process, JsonNode settings) {
        this.process = process;
        mostRecords = settings.get("fetchRecords").asInt();
        mostSnapshotBytes = settings.get("fetchBytes").asInt();
    }

    NetworkChannel channel() {
        return implementation(NetworkChannel.class, (method, arguments) -> switch (method.getName()) {
            case "listenerName" -> LISTENER;
            case "newCorrelationId" -> ++correlationId;
            case "send" -> send((RaftRequest.Outbound) arguments[0], method.getReturnType() == void.class);
            default -> throw new NoSuchMethodError(method.toString());
        });
    }

    private Object send(RaftRequest.Outbound request, boolean carriesFuture) {
        var future = carriesFuture ? futureOf(request) : new CompletableFuture<RaftMessage>();
        unanswered.put(request.correlationId(), new Sent(request, future));
        process.report("send", request.correlationId(), request.destination().host(), describedRequest(request.data()));
        return future;
    }

    /** encoded: null after a disconnect or a timeout. */
    void takeResponse(int number, JsonNode encoded) {
        Sent sent = unanswered.remove(number);
        ApiMessage response = encoded.isNull()
            ? RaftUtil.errorResponse(ApiKeys.forId(sent.request.data().apiKey()), Errors.BROKER_NOT_AVAILABLE)
            : decoded(encoded, false);
        sent.future.complete(new RaftResponse.Inbound(number, response, sent.request.destination()));
    }

    void takeRequest(KafkaRaftClient<?> client, int number, ApiMessage data, long nowMs) throws Exception {
        if (data instanceof ApiVersionsRequestData) {
            respond(number, versions());
            return;
        }
        if (data instanceof FetchSnapshotRequestData fetch) fetch.setMaxBytes(Math.min(fetch.maxBytes(), mostSnapshotBytes));
        var request = new RaftRequest.Inbound(LISTENER, number, data.highestSupportedVersion(), data, nowMs);
        var returned = (CompletionStage<RaftMessage>) invoke(HANDLE, client, request);
        (returned == null ? futureOf(request) : returned).thenAccept(response -> respond(number, response.data()));
    }

    private void respond(int number, ApiMessage response) {
        try {
            process.report("respond", number, describedOrFailed(response));
        } catch (Exception | LinkageError e) { // The future would swallow it.
            process.noteMisfit(e);
        }
    }

    /** If a response cannot be serialised, ControllerApis sends the request's error response. */
    private List<Object> describedOrFailed(ApiMessage response) throws Exception {
        try {
            return describedResponse(response, mostRecords);
        } catch (NotSerialisable e) {
            ApiMessage failed = ApiMessageType.fromApiKey(response.apiKey()).newResponse();
            invoke(method(failed.getClass(), "setErrorCode"), failed, Errors.forException(e.getCause()).code());
            return describedResponse(failed, mostRecords);
        }
    }

    private static CompletableFuture<RaftMessage> futureOf(RaftRequest request) {
        return (CompletableFuture<RaftMessage>) read(field(request.getClass(), "completion"), request);
    }
}
