package org.apache.kafka.common.utils;

import java.io.FilterInputStream;
import java.nio.ByteBuffer;

/** Aiven's tiered storage plug-in 1.0.0 needs this class, which Apache Kafka 4.4.0 has in another package. */
public final class ByteBufferInputStream extends FilterInputStream {
    public ByteBufferInputStream(ByteBuffer buffer) {
        super(new org.apache.kafka.common.utils.internals.ByteBufferInputStream(buffer));
    }
}
