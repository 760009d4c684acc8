// TypeScript checks only object literals for unknown keys, and JavaScript nothing. A misspelled filter or
// access rule must not be dropped, because the call would then show more than was asked for.
import type { DescField, DescMessage } from "@bufbuild/protobuf";

/** Throws if options have a key that is not known. */
export function checkKeys(options: object, known: readonly string[], owner = "this call"): void {
  for (const [key, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(key)) {
      throw new TypeError(`${owner} has no option "${key}"; it has: ${known.join(", ")}`);
    }
  }
}

/** Throws if a request, or a message in it, has a field that its schema lacks. */
export function checkMessage(schema: DescMessage, init: unknown): void {
  if (init === undefined || init === null || schema.typeName.startsWith("google.protobuf.")) {
    return;
  }
  if (typeof init !== "object" || Array.isArray(init)) {
    throw new TypeError(`${schema.name} must be an object`);
  }
  if (!("$typeName" in init)) {
    const known = schema.members.map((member) => member.localName);
    checkKeys(init, known, schema.name);
  }
  for (const field of schema.fields) {
    if (field.message) {
      for (const value of valuesOf(field, init as Record<string, unknown>)) {
        checkMessage(field.message, value);
      }
    }
  }
}

function valuesOf(field: DescField, init: Record<string, unknown>): unknown[] {
  if (field.oneof) {
    const chosen = init[field.oneof.localName] as { case?: string; value?: unknown } | undefined;
    return chosen?.case === field.localName ? [chosen.value] : [];
  }
  const value = init[field.localName];
  return field.fieldKind === "message" ? [value] : Object.values(value ?? {});
}
