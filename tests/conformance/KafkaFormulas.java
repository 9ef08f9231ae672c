import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.atomic.AtomicBoolean;
import kafka.coordinator.transaction.TransactionStateManager;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.coordinator.group.GroupCoordinatorService;
import org.apache.kafka.coordinator.share.ShareCoordinatorService;
import org.apache.kafka.server.share.SharePartitionKey;
import sun.misc.Unsafe;

/** Answers one question for each line of the standard input. A line has a formula's name and its arguments. */
public class KafkaFormulas {
    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            System.out.println(answer(line.split("\t", -1)));
        }
    }

    private static Object answer(String[] asked) throws Exception {
        switch (asked[0]) {
            case "group":
                return started(GroupCoordinatorService.class, "numPartitions", asked[1]).partitionFor(asked[2]);
            case "transaction":
                return started(TransactionStateManager.class, "transactionTopicPartitionCount", asked[1])
                    .partitionFor(asked[2]);
            case "share":
                var key = SharePartitionKey.getInstance(asked[2], Uuid.fromString(asked[3]), Integer.parseInt(asked[4]));
                return started(ShareCoordinatorService.class, "numPartitions", asked[1]).partitionFor(key);
            default:
                var pattern = new ResourcePattern(ResourceType.TOPIC, asked[2], PatternType.valueOf(asked[1]));
                return new ResourcePatternFilter(ResourceType.TOPIC, asked[3], PatternType.MATCH).matches(pattern);
        }
    }

    /** Returns a coordinator that knows only its number of partitions. Its constructor would need a whole broker. */
    private static <T> T started(Class<T> type, String field, String partitions) throws Exception {
        Field unsafe = Unsafe.class.getDeclaredField("theUnsafe");
        unsafe.setAccessible(true);
        T coordinator = type.cast(((Unsafe) unsafe.get(null)).allocateInstance(type));
        for (Field one : type.getDeclaredFields()) {
            one.setAccessible(true);
            if (one.getName().equals(field)) {
                one.set(coordinator, Integer.parseInt(partitions));
            } else if (one.getName().equals("isActive")) {
                one.set(coordinator, new AtomicBoolean(true));
            }
        }
        return coordinator;
    }
}
