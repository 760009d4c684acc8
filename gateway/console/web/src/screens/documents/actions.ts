import { DocumentAction } from "@v1/document_pb";

/** What can be done with many documents at once. */
export interface Action {
  id: string;
  value: DocumentAction;
  label: string;
  about: string;
  /** As in "3 documents deleted". */
  done: string;
  danger?: true;
}

export const actions: Action[] = [
  {
    id: "retry",
    value: DocumentAction.RETRY,
    label: "Retry",
    about: "Those that failed or were cancelled are processed again.",
    done: "queued again",
  },
  {
    id: "reprocess",
    value: DocumentAction.REPROCESS,
    label: "Reprocess",
    about: "Each gets a new version, made with today's settings. Searches find the present one until then.",
    done: "queued again",
  },
  {
    id: "cancel",
    value: DocumentAction.CANCEL,
    label: "Cancel processing",
    about: "Those that are queued or being processed stop. You can retry them later.",
    done: "cancelled",
  },
  {
    id: "metadata",
    value: DocumentAction.EDIT_METADATA,
    label: "Edit metadata",
    about: "Keys that you do not name stay as they are. Nothing is processed again.",
    done: "changed",
  },
  {
    id: "delete",
    value: DocumentAction.DELETE,
    label: "Delete",
    about: "Sources, text and vectors are erased. There is no way back.",
    done: "deleted",
    danger: true,
  },
];
