package fencepost.kafka;

import org.apache.kafka.common.security.auth.AuthenticationContext;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder;

/** The `principal.builder.class` of the servers. On the clients' own listener, a client's address tells its user. See `principals.py`. */
public final class ClientPrincipals extends DefaultKafkaPrincipalBuilder {
    private static final String LISTENER = "CLIENTS";
    private static final int FIRST_CLIENT_ID = 1001;

    public ClientPrincipals() {
        super(null, null);
    }

    @Override
    public KafkaPrincipal build(AuthenticationContext context) {
        if (!context.listenerName().equals(LISTENER)) return KafkaPrincipal.ANONYMOUS;
        byte[] address = context.clientAddress().getAddress();
        int node = Byte.toUnsignedInt(address[2]) << 8 | Byte.toUnsignedInt(address[3]);
        return new KafkaPrincipal(KafkaPrincipal.USER_TYPE, "client" + (node - FIRST_CLIENT_ID));
    }
}
