package fencepost.kafka;

import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.clients.admin.Admin;

/** Lists the groups of every type, with a method that older releases lack. */
final class AllGroups implements Administration.GroupLister {
    @Override
    public Map<String, String> states(Admin admin) throws Failure, InterruptedException {
        Map<String, String> states = new TreeMap<>();
        Failure.await(admin.listGroups().all()).forEach(group -> states.put(group.groupId(), group.groupState().map(Object::toString).orElse("")));
        return states;
    }
}
