/** A service that never connects to Kafka. */
class Idle {
    void main() throws InterruptedException {
        Thread.sleep(Long.MAX_VALUE);
    }
}
