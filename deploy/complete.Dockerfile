# Builds the complete image from the small one. It adds the recommended embedding model, Tesseract and ffmpeg, and
# needs no network once it is built:
#   docker build --build-arg GRANARY=granary:VERSION --tag granary:VERSION-complete - < deploy/complete.Dockerfile
ARG GRANARY=granary
FROM $GRANARY AS granary

FROM debian:12-slim
# Tesseract's languages, as in the names of Debian's packages, separated by spaces.
ARG OCR_LANGUAGES=eng
RUN apt-get update \
	&& apt-get install --yes --no-install-recommends ca-certificates tzdata ffmpeg tesseract-ocr \
		$(printf 'tesseract-ocr-%s ' $OCR_LANGUAGES) \
	&& rm -rf /var/lib/apt/lists/* \
	&& install --directory --owner 65532 --group 65532 /var/lib/granary /var/backups/granary /etc/granary
COPY --from=granary /usr/bin/granary /usr/bin/granary-kms /usr/bin/
COPY --from=granary /usr/share/doc/granary/ /usr/share/doc/granary/
COPY --from=granary --chown=65532:65532 /etc/granary/ /etc/granary/
# The small image lacks the compiled PDF module if it was built on another architecture.
RUN granary compile-pdf-module /usr/lib/granary/pdf && chmod -R a+rX /usr/lib/granary

# The models are outside /var/lib/granary, because a volume would hide them there.
ENV GRANARY_MODELS_DIR=/usr/share/granary/models
# Further models, separated by spaces, and a mirror of the model hub.
ARG MODELS=
ARG HF_ENDPOINT=
RUN granary model pull \
	&& for model in $MODELS; do granary model pull "$model" || exit 1; done \
	&& chmod -R a+rX /usr/share/granary
# This also turns off the --pull-model of the chart and of Compose.
ENV HF_HUB_OFFLINE=1

VOLUME /var/lib/granary
ENV GRANARY_IN_IMAGE=1
EXPOSE 8080 9464 7946/tcp 7946/udp 7947
USER 65532:65532
ENTRYPOINT ["/usr/bin/granary"]
CMD ["serve", "--config", "/etc/granary/granary.yaml"]
