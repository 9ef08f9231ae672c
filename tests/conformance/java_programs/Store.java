import org.rocksdb.FlushOptions;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.WriteOptions;

/** Prints which keys its RocksDB has, and writes two as Kafka Streams does: without the write-ahead log. It flushes the first. */
public class Store {
    public static void main(String[] arguments) throws Exception {
        RocksDB store = RocksDB.open(new Options().setCreateIfMissing(true), "store");
        byte[] flushed = {1}, unflushed = {2};
        System.out.println("flushed " + (store.get(flushed) != null) + ", unflushed " + (store.get(unflushed) != null));
        WriteOptions withoutLog = new WriteOptions().setDisableWAL(true);
        store.put(withoutLog, flushed, flushed);
        store.flush(new FlushOptions().setWaitForFlush(true));
        store.put(withoutLog, unflushed, unflushed);
        Runtime.getRuntime().addShutdownHook(new Thread(store::close));
        Thread.sleep(Long.MAX_VALUE);
    }
}
