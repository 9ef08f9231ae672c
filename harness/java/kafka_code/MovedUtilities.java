package org.apache.kafka.common.utils.internals;

/** Later releases have moved classes here. This lets the bridge import both packages with each release. */
final class MovedUtilities { }
