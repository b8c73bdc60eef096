package adapters;

import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;

/** A lock under test. To add your own, implement this and name it in {@link Main}. */
interface Adapter {
  /** The fields of all request types. */
  record Request(
      long id,
      String type,
      List<String> urls,
      double nodeTimeoutMs,
      Map<String, String> clientOptions,
      String resource,
      long ttlMs,
      long lease) {}

  /** The token is null without fencing. Release returns false if the lock was no longer held. */
  record Lease(String value, Long token, Callable<Boolean> release) {}

  /** The fields of hello that describe the lock. */
  Map<String, Object> features();

  void connect(Request init);

  /** Tries once. Returns null if another client holds the lock. */
  Lease acquire(Request request) throws Exception;
}
