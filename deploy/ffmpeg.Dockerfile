# Builds Granary's image again on Debian with ffmpeg, which recordings need:
#   docker build --build-arg GRANARY=granary:VERSION --tag granary:VERSION-ffmpeg - < deploy/ffmpeg.Dockerfile
ARG GRANARY=granary
FROM $GRANARY AS granary

FROM debian:12-slim
RUN apt-get update \
	&& apt-get install --yes --no-install-recommends ca-certificates tzdata ffmpeg \
	&& rm -rf /var/lib/apt/lists/* \
	&& install --directory --owner 65532 --group 65532 /var/lib/granary /var/backups/granary /etc/granary
COPY --from=granary /usr/bin/granary /usr/bin/granary-kms /usr/bin/
COPY --from=granary /usr/share/doc/granary/ /usr/share/doc/granary/
COPY --from=granary --chown=65532:65532 /etc/granary/ /etc/granary/
# The small image lacks the compiled PDF module if it was built on another architecture.
RUN granary compile-pdf-module /usr/lib/granary/pdf && chmod -R a+rX /usr/lib/granary
VOLUME /var/lib/granary
ENV GRANARY_IN_IMAGE=1
ENV GRANARY_MODELS_DIR=/var/lib/granary/models
EXPOSE 8080 9464 7946/tcp 7946/udp 7947
USER 65532:65532
ENTRYPOINT ["/usr/bin/granary"]
CMD ["serve", "--config", "/etc/granary/granary.yaml", "--pull-model"]
