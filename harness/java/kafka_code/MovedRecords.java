package org.apache.kafka.common.record.internal;

/** Later releases have moved classes here. This lets the bridge import both packages with each release. */
final class MovedRecords { }
