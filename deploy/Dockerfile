# Builds an image equivalent to that of `make release`:
#   docker build --file deploy/Dockerfile --tag granary --tag granary:0.8.0 .
# In a clone, Compose uses the first tag, and the chart the second, which is its appVersion.
FROM --platform=$BUILDPLATFORM golang:1.27.3 AS build
ARG TARGETOS TARGETARCH BUILDARCH
WORKDIR /source
COPY . .
ENV CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH
RUN go build -trimpath -tags grpcnotrace -ldflags="-s -w" -o /out/bin/granary ./cmd/granary
RUN cd cmd/granary-kms && go build -trimpath -tags grpcnotrace -ldflags="-s -w" -o /out/bin/granary-kms .
RUN mkdir /out/data /out/lib /out/config && install --mode 644 deploy/image/granary.yaml /out/config/
# The compiled PDF module saves each new container up to 15 CPU seconds. It cannot be cross-compiled.
RUN if [ "$TARGETARCH" = "$BUILDARCH" ]; then /out/bin/granary compile-pdf-module /out/lib/pdf && chmod -R a+rX /out/lib; fi

# The base image has CA certificates, time zones and user 65532, but no shell. complete.Dockerfile builds on this image.
FROM gcr.io/distroless/static-debian12:nonroot
COPY --from=build /out/bin/ /usr/bin/
COPY --from=build /out/lib/ /usr/lib/granary/
COPY LICENSE NOTICE /usr/share/doc/granary/
# A new volume inherits this owner, which lets "granary init" and the backups write there.
COPY --from=build --chown=65532:65532 /out/config /etc/granary
COPY --from=build --chown=65532:65532 /out/data /var/lib/granary
COPY --from=build --chown=65532:65532 /out/data /var/backups/granary
VOLUME /var/lib/granary
ENV GRANARY_IN_IMAGE=1
ENV GRANARY_MODELS_DIR=/var/lib/granary/models
# API, metrics, gossip, inter-node RPC
EXPOSE 8080 9464 7946/tcp 7946/udp 7947
USER 65532:65532
WORKDIR /
ENTRYPOINT ["/usr/bin/granary"]
CMD ["serve", "--config", "/etc/granary/granary.yaml", "--pull-model"]
