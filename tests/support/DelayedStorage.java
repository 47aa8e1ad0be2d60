import io.aiven.kafka.tieredstorage.storage.BytesRange;
import io.aiven.kafka.tieredstorage.storage.ObjectKey;
import io.aiven.kafka.tieredstorage.storage.StorageBackendException;
import io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage;
import java.io.InputStream;
import java.util.Map;

/** The file system backend of Aiven's plug-in, with a sleep of rsm.config.storage.delay.ms before every request. */
public final class DelayedStorage extends FileSystemStorage {
    private long delayMs;

    @Override
    public void configure(Map<String, ?> configs) {
        super.configure(configs);
        delayMs = Long.parseLong(configs.get("delay.ms").toString());
    }

    @Override
    public long upload(InputStream source, ObjectKey key) throws StorageBackendException {
        delay();
        return super.upload(source, key);
    }

    @Override
    public InputStream fetch(ObjectKey key) throws StorageBackendException {
        delay();
        return super.fetch(key);
    }

    @Override
    public InputStream fetch(ObjectKey key, BytesRange range) throws StorageBackendException {
        delay();
        return super.fetch(key, range);
    }

    @Override
    public void delete(ObjectKey key) throws StorageBackendException {
        delay();
        super.delete(key);
    }

    private void delay() throws StorageBackendException {
        try {
            Thread.sleep(delayMs);
        } catch (InterruptedException interruption) {
            Thread.currentThread().interrupt();
            throw new StorageBackendException("The request was interrupted", interruption);
        }
    }
}
