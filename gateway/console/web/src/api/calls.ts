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
import { backoff } from "@granary/retry";
import {
  QueryClient,
  type UseMutationResult,
  type UseQueryOptions,
  type UseQueryResult,
  useMutation,
  useQuery,
} from "@tanstack/react-query";
import { offline, serverUrl, waitForServer } from "./connection";
import { getToken, handleRejectedToken, type Kind, session } from "./session";
import { addWarning } from "./warnings";
import { ConfirmingTransport } from "./widening";

const authenticate: Interceptor = (next) => async (request) => {
  const kind: Kind = /(Cluster|Encryption|Admin)Service$/.test(request.service.name) ? "operator" : "tenant";
  const token = await getToken(kind);
  request.header.set("Authorization", `Bearer ${token}`);
  try {
    const response = await next(request);
    return response.stream ? { ...response, message: untilTokenEnds(response.message, kind, token) } : response;
  } catch (thrown) {
    const error = errorOf(thrown);
    if (error instanceof Unavailable) {
      void waitForServer();
    } else if (error instanceof Unauthenticated) {
      handleRejectedToken(kind, token);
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
      if ((await getToken(kind)) !== token) {
        throw new Unavailable("The session was refreshed.", { reason: "UNAVAILABLE" });
      }
      handleRejectedToken(kind, token);
    }
    throw thrown;
  }
}

/** Retries failed calls with the same idempotency key, and throws the client library's typed errors. */
export const transport = new ConfirmingTransport(
  createConnectTransport({
    baseUrl: serverUrl,
    useBinaryFormat: true,
    defaultTimeoutMs: 60_000,
    interceptors: [authenticate],
  }),
  addWarning,
);

/** Returns a client for a service. Calls use the tenant or operator credential, as the service requires. */
export function api<S extends DescService>(service: S): Client<S> {
  return createClient(service, transport);
}

export const queryClient = new QueryClient({
  defaultOptions: {
    // "always": a local server is reachable even when the browser reports that it is offline.
    queries: {
      networkMode: "always",
      refetchOnWindowFocus: false,
      staleTime: 1000,
      structuralSharing: false,
      retry: (failures, error) => error instanceof Unavailable && (offline.get() || failures < 1),
      retryDelay: backoff,
    },
    mutations: { networkMode: "always" },
  },
});
session.subscribe(() => queryClient.clear());
offline.subscribe(() => offline.get() || queryClient.invalidateQueries());

/** Calls a read-only method and caches the response. It refetches after a mutation and after an outage. */
export function useCallQuery<I extends DescMessage, O extends DescMessage>(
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
export async function invalidate(...methods: { name: string }[]): Promise<void> {
  await Promise.all(methods.map(({ name }) => queryClient.invalidateQueries({ queryKey: [name] })));
}

/** Returns a mutation for a method. On success, it invalidates the responses of the methods in `outdates`. */
export function useCallMutation<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  ...outdates: { name: string }[]
): UseMutationResult<MessageShape<O>, Error, MessageInitShape<I>> {
  return useMutation({
    mutationFn: async (request) => (await transport.unary(method, undefined, undefined, undefined, request)).message,
    onSuccess: () => void invalidate(...outdates),
  });
}
