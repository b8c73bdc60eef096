/**
 * Connections run outside any request, so that a tracer adds no heartbeats to one. But the application's own callbacks, such
 * as `credentials`, may read an `AsyncLocalStorage`. They therefore keep the context in which they were passed to us.
 */
import { lookup } from "node:dns";
import { inThisContext } from "../../runtime/system.ts";
import type { Access, AddressMap, DnsLookup, Endpoint, Place } from "./endpoint.ts";

/** Binds the endpoint's callbacks to the current asynchronous context. */
export function withCallbacksInThisContext(endpoint: Endpoint): Endpoint {
  return { ...endpoint, access: boundAccess(endpoint.access), place: boundPlace(endpoint.place) };
}

function boundAccess(access: Access): Access {
  const { readLogin } = access;
  return readLogin === undefined ? access : { ...access, readLogin: inThisContext(readLogin) };
}

function boundPlace(place: Place): Place {
  switch (place.kind) {
    case "server":
    case "socket":
      return place;
    case "sentinel":
      return { ...place, access: boundAccess(place.access), natMap: boundMap(place.natMap) };
    case "cluster":
      return { ...place, natMap: boundMap(place.natMap), dnsLookup: boundLookup(place.dnsLookup) };
  }
}

function boundMap(map: AddressMap): AddressMap {
  return typeof map === "function" ? inThisContext(map) : map;
}

/** The default of ioredis is not the application's callback, and the master lookup must still recognise it. */
function boundLookup(dnsLookup: DnsLookup | undefined): DnsLookup | undefined {
  return dnsLookup === undefined || dnsLookup === lookup ? dnsLookup : inThisContext(dnsLookup);
}
