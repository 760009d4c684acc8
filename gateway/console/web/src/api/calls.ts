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

/** A stream ends with its token. If that can be renewed, readers go on as after a lost connection. */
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

/** Repeats what did not get through, under one key, and throws the client's typed errors. */
export const transport = new Repeating(
  createConnectTransport({
    baseUrl: serverUrl,
    useBinaryFormat: true,
    defaultTimeoutMs: 60_000,
    interceptors: [credential],
  }),
);

/** A service, called with the credential that it takes. */
export function api<S extends DescService>(service: S): Client<S> {
  return createClient(service, transport);
}

export const queries = new QueryClient({
  defaultOptions: {
    // "always": a server on this machine is there when the browser says that it is offline.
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

/** The answer of a method that reads. It is read again after a change, and when the server is back. */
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

/** Has what these methods answered read again. */
export async function readAgain(...methods: { name: string }[]): Promise<void> {
  await Promise.all(methods.map(({ name }) => queries.invalidateQueries({ queryKey: [name] })));
}

/** A method that changes something, and the methods whose answers it outdates. */
export function useChange<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  ...outdates: { name: string }[]
): UseMutationResult<MessageShape<O>, Error, MessageInitShape<I>> {
  return useMutation({
    mutationFn: async (request) => (await transport.unary(method, undefined, undefined, undefined, request)).message,
    onSuccess: () => void readAgain(...outdates),
  });
}
