package fencepost.kafka;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.function.BiFunction;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.requests.ResponseHeader;

/** Kafka's protocol to one node, without retries. After a failure, the next request connects again. */
final class Connection {
    private final String address;
    private final int timeoutMs;
    private Socket socket;
    private int correlationId;

    /** `address` is HOST:PORT. */
    Connection(String address, int timeoutMs) {
        this.address = address;
        this.timeoutMs = timeoutMs;
    }

    static InetSocketAddress parse(String address) {
        String[] parts = address.split(":");
        return new InetSocketAddress(parts[0], Integer.parseInt(parts[1]));
    }

    <R> R ask(ApiMessage request, int version, BiFunction<ByteBufferAccessor, Short, R> readResponse) throws IOException {
        ApiKeys api = ApiKeys.forId(request.apiKey());
        RequestHeader header = new RequestHeader(api, (short) version, "fencepost-observer", ++correlationId);
        ByteBuffer body = RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
        try {
            if (socket == null) {
                socket = new Socket();
                socket.setSoTimeout(timeoutMs);
                socket.connect(parse(address), timeoutMs);
            }
            socket.getOutputStream().write(ByteBuffer.allocate(Integer.BYTES + body.remaining()).putInt(body.remaining()).put(body).array());
            DataInputStream input = new DataInputStream(socket.getInputStream());
            byte[] bytes = new byte[input.readInt()];
            input.readFully(bytes);
            ByteBuffer response = ByteBuffer.wrap(bytes);
            ResponseHeader.parse(response, api.responseHeaderVersion((short) version));
            return readResponse.apply(new ByteBufferAccessor(response), (short) version);
        } catch (IOException failure) {
            socket.close();
            socket = null;
            throw failure;
        }
    }
}
