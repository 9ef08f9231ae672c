package fencepost.kafka;

import java.nio.ByteBuffer;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;

/** A request and its response on a tapped connection. The release's own classes decode them, when they are asked for. */
final class Exchange {
    /** Numbers the exchanges of a run. */
    final long number;
    /** Numbers the connections of a run. */
    final int connection;
    final int client;
    final int server;
    final ApiMessageType api;
    final short version;
    final int correlationId;
    private final ByteBuffer requestFrame;
    private ByteBuffer responseFrame;

    Exchange(long number, int connection, int client, int server, ByteBuffer frame) {
        this.number = number;
        this.connection = connection;
        this.client = client;
        this.server = server;
        api = ApiMessageType.fromApiKey(frame.getShort(0));
        version = frame.getShort(2);
        correlationId = frame.getInt(4);
        requestFrame = frame;
    }

    void answer(ByteBuffer frame) {
        responseFrame = frame;
    }

    ApiMessage request() {
        if (isTooNew()) return api.newRequest();
        return decode(requestFrame, new RequestHeaderData(), api.requestHeaderVersion(version), api.newRequest(), version);
    }

    ApiMessage response() {
        return decode(responseFrame, new ResponseHeaderData(), api.responseHeaderVersion(version), api.newResponse(), isTooNew() ? 0 : version);
    }

    /** Whether a later release asks for the server's versions in a version that it lacks. It then answers in version 0. */
    private boolean isTooNew() {
        return api == ApiMessageType.API_VERSIONS && version > api.highestSupportedVersion(true);
    }

    private static ApiMessage decode(ByteBuffer frame, Message header, short headerVersion, ApiMessage body, short bodyVersion) {
        ByteBufferAccessor bytes = new ByteBufferAccessor(frame.duplicate());
        header.read(bytes, headerVersion);
        body.read(bytes, bodyVersion);
        return body;
    }
}
