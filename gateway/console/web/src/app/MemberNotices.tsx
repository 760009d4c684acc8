import { lazy, type ReactNode, Suspense } from "react";
import { useCaller } from "../api/caller";
import { recoveryCodes } from "../api/session";
import { useValue } from "../api/value";

const RecoveryCodes = lazy(() => import("../screens/signin/RecoveryCodes"));
const ResetNotice = lazy(() => import("../screens/signin/Resets"));

/** What a member must see on whichever screen their sign-in leads to. */
export function MemberNotices(): ReactNode {
  const caller = useCaller();
  const codes = useValue(recoveryCodes);
  return (
    <>
      <Suspense>{caller?.member && <ResetNotice key={caller.member} caller={caller} />}</Suspense>
      <Suspense>{codes.length > 0 && <RecoveryCodes codes={codes} />}</Suspense>
    </>
  );
}
