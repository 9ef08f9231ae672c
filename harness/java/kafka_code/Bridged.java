package fencepost.bridge;

import com.fasterxml.jackson.databind.JsonNode;

/** One process's share of a part of Kafka. It needs a public constructor without parameters. */
public interface Bridged {
    /** Returns the answer, which must become a JSON object. A LinkageError means that the bridge does not fit. */
    Object serve(JsonNode input) throws Exception;

    /** Frees its threads and files. It is not called again. */
    default void close() throws Exception { }
}
