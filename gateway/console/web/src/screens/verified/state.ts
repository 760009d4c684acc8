import { type Verification, VerificationState } from "@v1/verification_pb";

/** Says why a verified answer needs a review, and what applies until then. It returns "" if it needs none. */
export function reviewReason(verification?: Verification): string {
  switch (verification?.state) {
    case VerificationState.SOURCE_DELETED:
      return "A document that it is based on was deleted. The answer is hidden until it is reviewed.";
    case VerificationState.SOURCE_CHANGED: {
      const names = verification.sources.filter(({ changed }) => changed).map(({ displayName }) => displayName);
      return `Changed since: ${names.join(", ")}. The answer is not marked as verified until it is reviewed.`;
    }
    case VerificationState.TEXT_CHANGED:
      return "Its text was replaced. The answer is not marked as verified until it is reviewed.";
    case VerificationState.REVIEW_DUE:
      return "Its review date has passed.";
    default:
      return "";
  }
}
