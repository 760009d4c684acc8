package kb

import (
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/settings"
)

// Code classes an error the way google.rpc.Code does; the numbers are the same.
type Code int

// The codes the domain uses.
const (
	CodeInvalidArgument    Code = 3
	CodeDeadlineExceeded   Code = 4
	CodeNotFound           Code = 5
	CodeAlreadyExists      Code = 6
	CodePermissionDenied   Code = 7
	CodeResourceExhausted  Code = 8
	CodeFailedPrecondition Code = 9
	CodeAborted            Code = 10
	CodeUnimplemented      Code = 12
	CodeInternal           Code = 13
	CodeUnavailable        Code = 14
	CodeUnauthenticated    Code = 16
)

// Stable reasons. They are part of the API: never renamed, never reused.
const (
	ReasonKnowledgeBaseExists   = "KNOWLEDGE_BASE_EXISTS"
	ReasonKnowledgeBaseNotFound = "KNOWLEDGE_BASE_NOT_FOUND"
	ReasonDocumentNotFound      = "DOCUMENT_NOT_FOUND"
	ReasonReceiptNotFound       = "RECEIPT_NOT_FOUND"
	ReasonFileNotFound          = "FILE_NOT_FOUND"
	ReasonArchiveInvalid        = "ARCHIVE_INVALID"
	ReasonBackupNotScheduled    = "BACKUP_NOT_SCHEDULED"
	ReasonBackupRunning         = "BACKUP_RUNNING"
	ReasonBackupInvalid         = "BACKUP_INVALID"
	ReasonDocumentDuplicate     = "DOCUMENT_DUPLICATE"
	ReasonDocumentState         = "DOCUMENT_STATE"
	ReasonGenerationState       = "GENERATION_STATE"
	ReasonDocumentLimit         = "DOCUMENT_LIMIT"
	ReasonStorageLimit          = "STORAGE_LIMIT"
	ReasonBucketUnavailable     = "BUCKET_UNAVAILABLE"
	ReasonBucketNotConfigured   = "BUCKET_NOT_CONFIGURED"
	ReasonStoreFull             = "STORE_FULL"
	ReasonConcurrencyLimit      = "CONCURRENCY_LIMIT"
	ReasonCallLimit             = "API_CALL_LIMIT"
	ReasonVectorLimit           = "VECTOR_OPERATION_LIMIT"
	ReasonVectorInvalid         = "VECTOR_INVALID"
	ReasonVectorRequired        = "VECTOR_REQUIRED"
	ReasonConfigInvalid         = "CONFIG_INVALID"
	ReasonFieldMaskInvalid      = "FIELD_MASK_INVALID"
	ReasonEtagMismatch          = "ETAG_MISMATCH"
	ReasonPageTokenInvalid      = "PAGE_TOKEN_INVALID"
	ReasonFilterInvalid         = "FILTER_INVALID"
	ReasonQueryEmpty            = "QUERY_EMPTY"
	ReasonRevisionNotReached    = "REVISION_NOT_REACHED"
	ReasonRevisionNotKept       = "REVISION_NOT_KEPT"
	ReasonResumeTokenInvalid    = "RESUME_TOKEN_INVALID"
	ReasonUploadTooLarge        = "UPLOAD_TOO_LARGE"
	ReasonUploadInvalid         = "UPLOAD_INVALID"
	ReasonURLNotValid           = "URL_NOT_VALID"
	ReasonIdempotencyMisuse     = "IDEMPOTENCY_KEY_REUSED"
	ReasonBusy                  = "BUSY"
	ReasonUnavailable           = "UNAVAILABLE"
	ReasonInDoubt               = "OUTCOME_UNKNOWN"
	ReasonAuditUnavailable      = "AUDIT_UNAVAILABLE"
	ReasonCheckpointNotFound    = "CHECKPOINT_NOT_FOUND"
	ReasonAuditBroken           = "AUDIT_BROKEN"
	ReasonDeadline              = "DEADLINE_EXCEEDED"
	ReasonInternal              = "INTERNAL"
	ReasonUnknownOperation      = "UNKNOWN_OPERATION"
	ReasonUpgradeUnfinished     = "UPGRADE_UNFINISHED"
	ReasonUnauthenticated       = "UNAUTHENTICATED"
	ReasonPermission            = "PERMISSION_DENIED"
	ReasonOriginNotAllowed      = "ORIGIN_NOT_ALLOWED"
	ReasonRequestInvalid        = "REQUEST_INVALID"
	ReasonTenantSuspended       = "TENANT_SUSPENDED"
	ReasonTenantDeleted         = "TENANT_DELETED"
	ReasonTenantNotFound        = "TENANT_NOT_FOUND"
	ReasonTenantExists          = "TENANT_EXISTS"
	ReasonWorkspaceNotFound     = "WORKSPACE_NOT_FOUND"
	ReasonWorkspaceExists       = "WORKSPACE_EXISTS"
	ReasonWorkspaceNotEmpty     = "WORKSPACE_NOT_EMPTY"
	ReasonSiteNotFound          = "SITE_NOT_FOUND"
	ReasonSiteExists            = "SITE_EXISTS"
	ReasonSiteUnreadable        = "SITE_UNREADABLE"
	ReasonSiteRunning           = "SITE_RUNNING"
	ReasonConnectorNotFound     = "CONNECTOR_NOT_FOUND"
	ReasonConnectorExists       = "CONNECTOR_EXISTS"
	ReasonKeyNotFound           = "API_KEY_NOT_FOUND"
	ReasonKeyExists             = "API_KEY_EXISTS"
	ReasonAllDocumentsRequired  = "ALL_DOCUMENTS_REQUIRED"
	ReasonAccessRuleNotFound    = "ACCESS_RULE_NOT_FOUND"
	ReasonAccessRuleInUse       = "ACCESS_RULE_IN_USE"
	ReasonGroupNotFound         = "GROUP_NOT_FOUND"
	ReasonTooMany               = "TOO_MANY"
	ReasonWebhookNotFound       = "WEBHOOK_NOT_FOUND"
	ReasonWebhookDisabled       = "WEBHOOK_DISABLED"
	ReasonDeliveryNotFound      = "DELIVERY_NOT_FOUND"
	ReasonTestQuestionNotFound  = "TEST_QUESTION_NOT_FOUND"
	ReasonTestQuestionExists    = "TEST_QUESTION_EXISTS"
	ReasonTestSetFull           = "TEST_SET_FULL"
	ReasonTestSetEmpty          = "TEST_SET_EMPTY"
	ReasonTestRunNotFound       = "TEST_RUN_NOT_FOUND"
	ReasonDraftNotFound         = "DRAFT_NOT_FOUND"
	ReasonDraftExists           = "DRAFT_EXISTS"
	ReasonDraftEmpty            = "DRAFT_EMPTY"
	ReasonDraftReading          = "DRAFT_READING"
	ReasonDraftUnreadable       = "DRAFT_SOURCE_UNREADABLE"
	ReasonAnswersNotConfigured  = "ANSWERS_NOT_CONFIGURED"
	ReasonAnswerNotFound        = "ANSWER_NOT_FOUND"
	ReasonResearchNotAllowed    = "RESEARCH_NOT_ALLOWED"
	ReasonLLMTokenLimit         = "LLM_TOKEN_LIMIT"
	ReasonChatDisabled          = "CHAT_DISABLED"
	ReasonChatBudget            = "CHAT_BUDGET_LIMIT"
	ReasonAnswersBusy           = "ANSWERS_BUSY"
	ReasonAnswersUnavailable    = "ANSWERS_UNAVAILABLE"

	// Reasons that only cluster operators see.
	ReasonClusterSingleNode  = "CLUSTER_SINGLE_NODE"
	ReasonClusterPaused      = "CLUSTER_PAUSED"
	ReasonClusterMoving      = "CLUSTER_MOVING"
	ReasonNodeNotFound       = "NODE_NOT_FOUND"
	ReasonNodeState          = "NODE_STATE"
	ReasonNodeUnreachable    = "NODE_UNREACHABLE"
	ReasonDeadLetterNotFound = "DEAD_LETTER_NOT_FOUND"
	ReasonKeysNotFound       = "KEYS_NOT_FOUND"
	ReasonMasterKeyMissing   = "MASTER_KEY_MISSING"
)

// StoreFullError returns the error for a write to a full disk. It has no retry delay, because
// someone must free space first.
func StoreFullError() *Error {
	return Errorf(CodeResourceExhausted, ReasonStoreFull, "The server's disk is full, so writes are rejected. Reads, searches and deletes still work. Delete documents "+
		"or free up disk space, and writes resume automatically.")
}

// BucketUnavailableError returns the error for a source file that cannot be written to or read from the bucket.
func BucketUnavailableError() *Error {
	return Errorf(CodeUnavailable, ReasonBucketUnavailable, "The object storage for source files is unavailable, and nothing was changed. Searches still work. Retry later.").
		After(2 * time.Second)
}

// FieldViolation names a field that is wrong, and why.
type FieldViolation struct {
	Field       string // path in the request, e.g. "config.chunking.max_words"
	Description string
}

// Error is a user-facing error: a code, a stable reason, and details that help to fix it. It never
// contains a driver's message or a secret.
type Error struct {
	Code       Code
	Reason     string
	Message    string
	Metadata   map[string]string
	Fields     []FieldViolation
	RetryAfter time.Duration // > 0: the same request may succeed after it
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("%s: %s", e.Reason, e.Message) }

// Errorf makes an [Error].
func Errorf(code Code, reason, format string, args ...any) *Error {
	return &Error{Code: code, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// InvalidField returns the error for an invalid request field.
func InvalidField(field, what string) error {
	return Errorf(CodeInvalidArgument, ReasonRequestInvalid, "%s %s", field, what).WithField(field, what)
}

// WithField adds a field violation and returns e.
func (e *Error) WithField(field, description string) *Error {
	e.Fields = append(e.Fields, FieldViolation{Field: field, Description: description})
	return e
}

// With adds one piece of metadata and returns e.
func (e *Error) With(key, value string) *Error {
	if e.Metadata == nil {
		e.Metadata = make(map[string]string)
	}
	e.Metadata[key] = value
	return e
}

// After sets RetryAfter and returns e.
func (e *Error) After(d time.Duration) *Error {
	e.RetryAfter = d
	return e
}

// Is reports whether err is an [Error] with this reason.
func Is(err error, reason string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Reason == reason
}

// ConfigError returns the error for invalid settings, or nil if there are no violations.
func ConfigError(violations []settings.Violation) error {
	if len(violations) == 0 {
		return nil
	}
	e := Errorf(CodeInvalidArgument, ReasonConfigInvalid, "invalid configuration: %s: %s", violations[0].Field, violations[0].Description)
	for _, v := range violations {
		e.Fields = append(e.Fields, FieldViolation(v))
	}
	return e
}
