apiVersion: v2
name: granary
description: A multi-tenant retrieval server for RAG and search, with PostgreSQL, Qdrant and Redis
type: application
version: 0.8.0
# The default image tag.
appVersion: "0.8.0"
kubeVersion: ">=1.30.0-0"
keywords: [knowledge base, search, RAG, embeddings, retrieval]
