import {
  create,
  type DescMessage,
  type DescMethodUnary,
  type DescService,
  type MessageInitShape,
  type MessageShape,
  toJson,
} from "@bufbuild/protobuf";
import { type Client, createClient, type Interceptor } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { errorOf, Unauthenticated, Unavailable } from "@granary/errors";
import { backoff, Repeating } from "@granary/retry";
import {
  QueryClient,
  type UseMutationResult,
  type UseQueryOptions,
  type UseQueryResult,
  useMutation,
  useQuery,
} from "@tanstack/react-query";
import { away, serverUrl, whenBack } from "./connection";
import { type Kind, refused, session, tokenOf } from "./session";

const credential: Interceptor = (next) => async (request) => {
  const kind: Kind = /(Cluster|Encryption|Admin)Service$/.test(request.service.name) ? "operator" : "tenant";
  const token = await tokenOf(kind);
  request.header.set("Authorization", `Bearer ${token}`);
  try {
    const response = await next(request);
    return response.stream ? { ...response, message: untilTokenEnds(response.message, kind, token) } : response;
  } catch (thrown) {
    const error = errorOf(thrown);
    if (error instanceof Unavailable) {
      void whenBack();
    } else if (error instanceof Unauthenticated) {
      refused(kind, token);
    }
    throw thrown;
  }
};

/**
 * The server ends a stream when its token expires. If the token can be renewed, this throws Unavailable, so
 * that the consumer reconnects.
 */
async function* untilTokenEnds<T>(messages: AsyncIterable<T>, kind: Kind, token: string): AsyncGenerator<T> {
  try {
    yield* messages;
  } catch (thrown) {
    if (errorOf(thrown) instanceof Unauthenticated) {
      if ((await tokenOf(kind)) !== token) {
        throw new Unavailable("The session was refreshed.", { reason: "UNAVAILABLE" });
      }
      refused(kind, token);
    }
    throw thrown;
  }
}

/** Retries failed calls with the same idempotency key, and throws the client library's typed errors. */
export const transport = new Repeating(
  createConnectTransport({
    baseUrl: serverUrl,
    useBinaryFormat: true,
    defaultTimeoutMs: 60_000,
    interceptors: [credential],
  }),
);

/** Returns a client for a service. Calls use the tenant or operator credential, as the service requires. */
export function api<S extends DescService>(service: S): Client<S> {
  return createClient(service, transport);
}

export const queries = new QueryClient({
  defaultOptions: {
    // "always": a local server is reachable even when the browser reports that it is offline.
    queries: {
      networkMode: "always",
      refetchOnWindowFocus: false,
      staleTime: 1000,
      structuralSharing: false,
      retry: (failures, error) => error instanceof Unavailable && (away.get() || failures < 1),
      retryDelay: backoff,
    },
    mutations: { networkMode: "always" },
  },
});
session.subscribe(() => queries.clear());
away.subscribe(() => away.get() || queries.invalidateQueries());

/** Calls a read-only method and caches the response. It refetches after a mutation and after an outage. */
export function useRead<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  request: MessageInitShape<I>,
  options: Omit<UseQueryOptions<MessageShape<O>>, "queryKey" | "queryFn"> = {},
): UseQueryResult<MessageShape<O>> {
  return useQuery({
    queryKey: [method.name, toJson(method.input, create(method.input, request))],
    queryFn: async ({ signal }) => (await transport.unary(method, signal, undefined, undefined, request)).message,
    ...options,
  });
}

/** Invalidates the cached responses of these methods, which refetches those in use. */
export async function readAgain(...methods: { name: string }[]): Promise<void> {
  await Promise.all(methods.map(({ name }) => queries.invalidateQueries({ queryKey: [name] })));
}

/** Returns a mutation for a method. On success, it invalidates the responses of the methods in `outdates`. */
export function useChange<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  ...outdates: { name: string }[]
): UseMutationResult<MessageShape<O>, Error, MessageInitShape<I>> {
  return useMutation({
    mutationFn: async (request) => (await transport.unary(method, undefined, undefined, undefined, request)).message,
    onSuccess: () => void readAgain(...outdates),
  });
}
