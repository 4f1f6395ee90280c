import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.InputStream;
import java.lang.reflect.Method;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.Security;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.logging.FileHandler;
import java.util.logging.LogManager;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;

import org.bouncycastle.jce.provider.BouncyCastleProvider;
import org.igniterealtime.smack.inttest.Configuration;
import org.igniterealtime.smack.inttest.FailedTest;
import org.igniterealtime.smack.inttest.SmackIntegrationTestFramework;
import org.igniterealtime.smack.inttest.SuccessfulTest;
import org.igniterealtime.smack.inttest.TestNotPossible;
import org.igniterealtime.smack.inttest.XmppConnectionDescriptor;
import org.igniterealtime.smack.inttest.XmppConnectionManager;
import org.igniterealtime.smack.inttest.annotations.SmackIntegrationTest;
import org.jivesoftware.smack.ConnectionConfiguration.DnssecMode;
import org.jivesoftware.smack.c2s.ModularXmppClientToServerConnection;
import org.jivesoftware.smack.c2s.ModularXmppClientToServerConnectionConfiguration;
import org.jivesoftware.smack.compression.CompressionModuleDescriptor;
import org.jivesoftware.smack.tcp.XMPPTCPConnection;
import org.jivesoftware.smack.tcp.XMPPTCPConnectionConfiguration;
import org.jivesoftware.smack.util.Consumer;
import org.jivesoftware.smack.util.DNSUtil;
import org.jivesoftware.smack.util.dns.DNSResolver;
import org.jivesoftware.smack.util.rce.RemoteConnectionEndpointLookupFailure;
import org.jivesoftware.smack.websocket.XmppWebSocketTransportModuleDescriptor;
import org.jivesoftware.smack.websocket.impl.WebSocketFactory;
import org.jivesoftware.smack.websocket.java11.Java11WebSocketFactory;
import org.jivesoftware.smack.websocket.okhttp.OkHttpWebSocketFactory;
import org.jivesoftware.smackx.omemo.signal.SignalOmemoService;
import org.minidns.dnsname.DnsName;
import org.minidns.record.SRV;

/**
 * Smack's own integration tests on a cluster. Every test passes, or stands with its reason in the file of
 * exceptions and is not run. One that fails is tried again.
 *
 *     java -cp ... Smack.java DOMAIN CA EXCEPTIONS LOG WEBSOCKET PORT...
 *
 * Names are looked up nowhere: the domain is at this machine, on the given ports of the nodes. Other settings of
 * the tests are system properties (sinttest.*).
 */
public final class Smack {
    private static final int TRIES = 4; // some tests race with what the ones before them left under way
    private static int passed;

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            System.exit(1);
        });
        String domain = args[0];
        Path work = Files.createTempDirectory("smack");
        System.setProperty("jdk.net.hosts.file", Files.writeString(work.resolve("hosts"), "127.0.0.1 " + domain + "\n127.0.0.1 localhost\n").toString());
        trust(args[1], work.resolve("trusted"));
        LogManager.getLogManager().reset();
        FileHandler log = new FileHandler(args[3]);
        log.setFormatter(new SimpleFormatter());
        Logger.getLogger("").addHandler(log);

        connect(new Names(domain, List.of(args).subList(5, args.length)), args[4]);
        System.setProperty("sinttest.service", domain);
        Security.addProvider(new BouncyCastleProvider()); // OMEMO needs its ciphers
        SignalOmemoService.acknowledgeLicense();
        SignalOmemoService.setup();

        List<String> exceptions = Files.readAllLines(Path.of(args[2])).stream().filter(l -> !l.isBlank() && !l.startsWith("#")).map(l -> l.split("\\s")[0]).toList();
        String only = System.getProperty("tests", "");
        Map<String, String> failed;
        if (only.isEmpty()) {
            failed = run("disabledTests", exceptions.stream().map(Smack::classOf).distinct().toList());
            failed.putAll(run("enabledTests", others(exceptions)));
        } else {
            failed = run("enabledTests", List.of(only.split(",")));
        }
        for (int tries = 1; tries < TRIES && !failed.isEmpty(); tries++) {
            failed.values().forEach(t -> System.out.println("again " + t));
            failed = run("enabledTests", List.copyOf(failed.keySet()));
        }
        failed.values().forEach(t -> System.out.println("FAIL  " + t));
        System.out.printf("%nSmack: %d exceptions%n%d passed, %d failed%n", exceptions.size(), passed, failed.size());
        System.exit(failed.isEmpty() && passed > 0 ? 0 : 1); // some tests leave threads
    }

    private static String classOf(String test) {
        int dot = test.lastIndexOf('.');
        return Character.isLowerCase(test.charAt(dot + 1)) ? test.substring(0, dot) : test;
    }

    /** Returns the other tests of classes of which some are exceptions: the framework leaves out whole classes. */
    private static List<String> others(List<String> exceptions) throws ClassNotFoundException {
        List<String> all = new ArrayList<>();
        for (String test : exceptions.stream().filter(t -> !classOf(t).equals(t)).map(Smack::classOf).distinct().toList()) {
            for (Method m : Class.forName("org.jivesoftware." + test).getMethods()) {
                String name = test + "." + m.getName();
                if (m.isAnnotationPresent(SmackIntegrationTest.class) && !exceptions.contains(name)) {
                    all.add(name);
                }
            }
        }
        return all;
    }

    /** Makes the cluster's authority the only one that Java believes. */
    private static void trust(String ca, Path file) throws Exception {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        try (InputStream in = new FileInputStream(ca)) {
            store.setCertificateEntry("cluster", CertificateFactory.getInstance("X.509").generateCertificate(in));
        }
        String password = "public";
        try (FileOutputStream out = new FileOutputStream(file.toFile())) {
            store.store(out, password.toCharArray());
        }
        System.setProperty("javax.net.ssl.trustStore", file.toString());
        System.setProperty("javax.net.ssl.trustStorePassword", password);
    }

    /** Has every kind of connection find the nodes. The framework sets a resolver of its own when it starts, so ours comes with each connection. */
    private static void connect(DNSResolver names, String websocket) throws Exception {
        XmppConnectionManager.addConnectionDescriptor(XmppConnectionDescriptor
            .buildWith(XMPPTCPConnection.class, XMPPTCPConnectionConfiguration.class, XMPPTCPConnectionConfiguration.Builder.class)
            .withNickname("tcp").applyExtraConfiguration(b -> DNSUtil.setDNSResolver(names)).build());
        modular("modular", b -> DNSUtil.setDNSResolver(names));
        modular("modular-nocompress", b -> b.removeModule(CompressionModuleDescriptor.class));
        modular("modular-websocket-okhttp", b -> web(b, new OkHttpWebSocketFactory(), websocket));
        modular("modular-websocket-java11", b -> web(b, new Java11WebSocketFactory(), websocket));
        System.setProperty("sinttest.defaultConnection", "tcp");
    }

    private static void modular(String name, Consumer<ModularXmppClientToServerConnectionConfiguration.Builder> extra) throws Exception {
        XmppConnectionManager.addConnectionDescriptor(XmppConnectionDescriptor
            .buildWith(ModularXmppClientToServerConnection.class, ModularXmppClientToServerConnectionConfiguration.class,
                ModularXmppClientToServerConnectionConfiguration.Builder.class)
            .withNickname(name).applyExtraConfiguration(extra).build());
    }

    private static void web(ModularXmppClientToServerConnectionConfiguration.Builder b, WebSocketFactory factory, String address) {
        b.removeAllModules();
        try {
            b.addModule(XmppWebSocketTransportModuleDescriptor.getBuilder(b).setWebSocketFactory(factory)
                .explicitlySetWebSocketEndpointAndDiscovery(address, false).build());
        } catch (java.net.URISyntaxException e) {
            throw new IllegalArgumentException(e);
        }
    }

    /** Runs the tests that a setting of the framework names or leaves, and returns what failed and why: "Class.method", or the class if it could not begin. */
    private static Map<String, String> run(String setting, List<String> tests) throws Exception {
        System.setProperty("sinttest." + setting, String.join(",", tests));
        var result = new SmackIntegrationTestFramework(Configuration.newConfiguration(new String[0])).run();
        System.clearProperty("sinttest." + setting);
        for (SuccessfulTest t : result.getSuccessfulTests()) {
            System.out.println("PASS  " + t.concreteTest + " in " + t.duration + " ms");
        }
        passed += result.getSuccessfulTests().size();
        Map<String, String> failed = new TreeMap<>();
        for (FailedTest t : result.getFailedTests()) {
            failed.put(name(t.concreteTest), t.concreteTest + ": " + t.failureReason);
        }
        for (TestNotPossible t : result.getNotPossibleTests()) {
            failed.put(name(t.concreteTest), t.concreteTest + ": " + t.testNotPossibleException.getMessage());
        }
        result.getImpossibleTestClasses().forEach((c, reason) -> failed.put(c.getSimpleName(), c.getSimpleName() + ": " + reason.getMessage()));
        return failed;
    }

    private static String name(SmackIntegrationTestFramework.ConcreteTest test) {
        return test.getMethod().getDeclaringClass().getSimpleName() + "." + test.getMethod().getName();
    }

    /** A resolver that knows the nodes, and asks nobody. */
    private static final class Names extends DNSResolver {
        private final DnsName domain;
        private final List<SRV> nodes = new ArrayList<>();

        Names(String domain, List<String> ports) {
            super(false);
            this.domain = DnsName.from(domain);
            for (String port : ports) {
                nodes.add(new SRV(1, 1, Integer.parseInt(port), this.domain));
            }
        }

        @Override
        protected Collection<SRV> lookupSrvRecords0(DnsName name, List<RemoteConnectionEndpointLookupFailure> failures, DnssecMode mode) {
            return name.equals(DnsName.from("_xmpp-client._tcp." + domain)) ? nodes : List.of();
        }

        @Override
        protected List<InetAddress> lookupHostAddress0(DnsName name, List<RemoteConnectionEndpointLookupFailure> failures, DnssecMode mode) {
            return name.equals(domain) ? List.of(InetAddress.getLoopbackAddress()) : List.of();
        }
    }
}
