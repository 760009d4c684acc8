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
    about: "Failed and cancelled documents are processed again.",
    done: "requeued",
  },
  {
    id: "reprocess",
    value: DocumentAction.REPROCESS,
    label: "Reprocess",
    about:
      "Each document gets a new version with the current settings. The existing version stays searchable until then.",
    done: "requeued",
  },
  {
    id: "cancel",
    value: DocumentAction.CANCEL,
    label: "Cancel processing",
    about: "Stops documents that are queued or being processed. You can retry them later.",
    done: "cancelled",
  },
  {
    id: "metadata",
    value: DocumentAction.EDIT_METADATA,
    label: "Edit metadata",
    about: "Other keys are left unchanged. The documents are not reprocessed.",
    done: "updated",
  },
  {
    id: "delete",
    value: DocumentAction.DELETE,
    label: "Delete",
    about: "Source files, text and vectors are erased. This cannot be undone.",
    done: "deleted",
    danger: true,
  },
];
