import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;

/** Prints how often it can poll a selector in half a second: without a broker, and with the one at the given port. */
public class Spin {
  public static void main(String[] arguments) throws IOException {
    var selector = Selector.open();
    System.out.println(turns(selector));
    var broker = SocketChannel.open(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[0])));
    broker.configureBlocking(false).register(selector, SelectionKey.OP_READ);
    System.out.println(turns(selector));
  }

  static int turns(Selector selector) throws IOException {
    int turns = 0;
    for (long endNs = System.nanoTime() + 500_000_000; System.nanoTime() < endNs; turns++) selector.selectNow();
    return turns;
  }
}
