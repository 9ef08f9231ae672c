import java.util.List;
import org.apache.kafka.server.common.MetadataVersion;

/** Prints each feature of a Kafka release from its jars: its name, its level in a new cluster, and its highest. */
public class KafkaFeatures {
    public static void main(String[] arguments) throws Exception {
        MetadataVersion latest = MetadataVersion.LATEST_PRODUCTION;
        System.out.println("metadata.version\t" + latest.featureLevel() + "\t" + latest.featureLevel());
        boolean isFour = !latest.version().startsWith("3.");
        Class<?> type = Class.forName("org.apache.kafka.server.common." + (isFour ? "Feature" : "Features"));
        for (Object feature : (List<?>) type.getField("PRODUCTION_FEATURES").get(null)) {
            Object level = type.getMethod(isFour ? "defaultLevel" : "defaultValue", MetadataVersion.class).invoke(feature, latest);
            Object highest = type.getMethod("latestProduction").invoke(feature);
            System.out.println(type.getMethod("featureName").invoke(feature) + "\t" + level + "\t" + highest);
        }
    }
}
