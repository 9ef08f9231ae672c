package fencepost.network;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** The way from one host to another, and its faults. The way back is another link. */
public final class Link {
    public final int from;
    public final int to;
    /** This direction of each connection between the two hosts. */
    final Set<Wire> wires = new LinkedHashSet<>();
    /** It loses every segment. */
    public boolean isCut;
    /** Each segment takes this much longer. */
    public long extraLatencyNs;
    /** Of 1,000 transmissions, this many are lost and have to be repeated. */
    public int lossPerMille;

    Link(int from, int to) {
        this.from = from;
        this.to = to;
    }

    /** Holds or releases the segments of the connections that are open now. Later connections are not affected. */
    public void setHeld(boolean held) {
        wires.forEach(wire -> wire.setHeld(held));
    }

    void reset() {
        List.copyOf(wires).forEach(Wire::reset);
    }
}
