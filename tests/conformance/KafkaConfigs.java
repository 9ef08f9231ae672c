import java.io.InputStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.apache.kafka.common.config.ConfigDef;

/**
 * Prints the definitions of a Kafka release's properties, from its jars.
 *
 * <p>Without arguments: every property as scope, name, type, default and valid values, with tabs between. With files: for
 * each, a line with "starts", or with the reason for which Kafka refuses it.
 */
public class KafkaConfigs {
    private static final String[][] SCOPES = {
        {"broker", "kafka.server.KafkaConfig", "configDef"},
        {"topic", "org.apache.kafka.storage.internals.log.LogConfig", "configDefCopy"},
        {"producer", "org.apache.kafka.clients.producer.ProducerConfig", "configDef"},
        {"consumer", "org.apache.kafka.clients.consumer.ConsumerConfig", "configDef"},
        {"admin", "org.apache.kafka.clients.admin.AdminClientConfig", "configDef"},
    };

    public static void main(String[] files) throws Exception {
        if (files.length == 0) {
            for (String[] scope : SCOPES) {
                print(scope[0], (ConfigDef) Class.forName(scope[1]).getMethod(scope[2]).invoke(null));
            }
            printGroups();
        }
        Method fromProps = Class.forName("kafka.server.KafkaConfig").getMethod("fromProps", Properties.class);
        for (String file : files) {
            Properties properties = new Properties();
            try (InputStream input = Files.newInputStream(Path.of(file))) {
                properties.load(input);
                fromProps.invoke(null, properties);
                System.out.println("starts");
            } catch (InvocationTargetException refused) {
                System.out.println(line(refused.getCause()));
            } catch (IllegalArgumentException unreadable) {
                System.out.println(line(unreadable));
            }
        }
    }

    /** Groups have settings of their own since Kafka 4.0. */
    private static void printGroups() throws Exception {
        try {
            Class<?> type = Class.forName("org.apache.kafka.coordinator.group.GroupConfig");
            for (Field field : type.getDeclaredFields()) {
                if (field.getType() == ConfigDef.class) {
                    field.setAccessible(true);
                    print("group", (ConfigDef) field.get(null));
                }
            }
        } catch (ClassNotFoundException olderRelease) {
            return;
        }
    }

    private static void print(String scope, ConfigDef definitions) {
        for (ConfigDef.ConfigKey key : definitions.configKeys().values()) {
            String value = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null;
            String valid = key.validator == null ? "" : line(key.validator);
            System.out.println(String.join(
                "\t", scope, key.name, key.type.toString().toLowerCase(), value == null ? "" : value,
                valid.contains("$Lambda") ? "" : valid));
        }
    }

    private static String line(Object words) {
        return words.toString().replaceAll("\\s+", " ");
    }
}
