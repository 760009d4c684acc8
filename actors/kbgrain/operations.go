package kbgrain

import (
	"reflect"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// operationKind says what must hold before an operation's handler runs.
type operationKind uint8

const (
	// kindRead is answered from memory, so it needs the read lease. Operations that change only data outside
	// the journal, such as drafts, are reads in this sense.
	kindRead operationKind = iota + 1
	// kindWrite needs no lease, because its commit proves ownership. See decided for writes that change nothing.
	kindWrite
	// kindSearch is a read that may accept stale results. Its handler does all checks itself; see search.go.
	kindSearch
	// kindSignal is a message between the components of a cluster. It needs neither a lease nor a commit.
	kindSignal
)

// handler carries out a call and replies to it, now or later.
type handler func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall)

// operation is the whole policy of one case of the oneof in [nodev1.KnowledgeBaseCall]. A field that is left out
// denies: the call is not resent, and restricted and scoped callers are rejected.
type operation struct {
	kind   operationKind
	handle handler
	resend grain.Resend
	queue  queueKind // if it is left out, that of the store

	// countsAsUse postpones the expiry of an idle knowledge base. Listing and monitoring do not.
	countsAsUse bool

	// restricted checks a caller who may not see all documents, once access rules are in use. It runs as that
	// caller. See restricted.go.
	restricted callerCheck
	// scoped checks a caller with a scoped token. See scoped.go.
	scoped callerCheck
	// document returns the name of the one document that the call is about, for ifVisible and ifSearchable.
	document func(*nodev1.KnowledgeBaseCall) string
}

// callerCheck returns the error to reject a call with, or nil.
type callerCheck func(*kbGrain, *nodev1.KnowledgeBaseCall) error

// operationTable has a row for every operation, keyed by the type of its oneof wrapper.
type operationTable map[reflect.Type]*operation

// operations is the one table. Handlers look up their own rows through their grain's reference to it, because naming this
// variable would be an initialization cycle.
var operations = newOperations()

func key[Wrapper any]() reflect.Type { return reflect.TypeFor[*Wrapper]() }

// lookUp returns the operation of a call. It does not allocate.
func (t operationTable) lookUp(m *nodev1.KnowledgeBaseCall) *operation {
	if op := t[reflect.TypeOf(m.GetOperation())]; op != nil {
		return op
	}
	return t[nil]
}

// ResendPolicy returns whether the cluster may resend a call.
func ResendPolicy(m *nodev1.KnowledgeBaseCall) grain.Resend { return operations.lookUp(m).resend }

func refuseUnknown(*kbGrain, *nodev1.KnowledgeBaseCall) (decision, error) {
	return decision{}, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
		"this node does not know the operation")
}

func newOperations() operationTable {
	return operationTable{
		// An operation of a later release, or none, is refused like a write.
		nil: {kind: kindWrite, handle: decided(refuseUnknown)},

		// Knowledge base
		key[nodev1.KnowledgeBaseCall_Get](): {
			kind:       kindRead,
			handle:     withSettings(fromState((*kbGrain).get)),
			resend:     grain.ResendRead,
			restricted: filtersItself,
			scoped:     checkedByGateway, // it only tests that the knowledge base exists
		},
		key[nodev1.KnowledgeBaseCall_GetAssistant](): {
			kind:       kindRead,
			handle:     withSettings(fromState(getAssistant)),
			resend:     grain.ResendRead,
			restricted: showsNoDocument,
			scoped:     checkedByGateway, // it passes the instructions only to the LLM
		},
		key[nodev1.KnowledgeBaseCall_Create](): {
			kind:       kindWrite,
			handle:     decided((*kbGrain).decideCreate),
			resend:     grain.ResendWithKey,
			restricted: showsNoDocument,
		},
		key[nodev1.KnowledgeBaseCall_Update](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideUpdate),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_Delete](): {
			kind:       kindWrite,
			handle:     decided((*kbGrain).decideDelete),
			resend:     grain.ResendWithKey,
			restricted: showsNoDocument, // only to undo its own import
		},
		key[nodev1.KnowledgeBaseCall_Check](): {
			kind:   kindRead,
			handle: (*kbGrain).check,
			resend: grain.ResendIdempotent, // a repair only makes the vector store match the journal
		},
		key[nodev1.KnowledgeBaseCall_GetUse](): {
			kind:   kindRead,
			handle: (*kbGrain).getUse,
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_RecordStorage](): {
			kind:   kindWrite,
			handle: recordStorage,
			resend: grain.ResendNever, // the caller tries again later
		},
		key[nodev1.KnowledgeBaseCall_Erased](): {
			kind:   kindRead,
			handle: fromState((*kbGrain).checkErased),
			resend: grain.ResendRead,
		},

		// Search
		key[nodev1.KnowledgeBaseCall_Search](): {
			kind:        kindSearch,
			queue:       queueSearch,
			handle:      (*kbGrain).search,
			resend:      grain.ResendRead,
			countsAsUse: true,
			restricted:  filtersItself,
			scoped:      checkScopedSearch,
		},
		key[nodev1.KnowledgeBaseCall_Suggest](): {
			kind:        kindRead,
			queue:       queueSearch,
			handle:      onceCreated(suggest),
			resend:      grain.ResendRead,
			countsAsUse: true,
			restricted:  filtersItself,
			scoped:      filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListFacets](): {
			kind:        kindRead,
			queue:       queueSearch,
			handle:      onceCreated(listFacets),
			resend:      grain.ResendRead,
			countsAsUse: true,
			restricted:  filtersItself,
			scoped:      filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListTables](): {
			kind:        kindRead,
			queue:       queueScan,
			handle:      onceCreated(listTables),
			resend:      grain.ResendRead,
			countsAsUse: true,
			restricted:  filtersItself,
			scoped:      filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_QueryTables](): {
			kind:        kindRead,
			queue:       queueScan,
			handle:      onceCreated(queryTables),
			resend:      grain.ResendRead,
			countsAsUse: true,
			restricted:  filtersItself,
			scoped:      filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_CheckTableDeclaration](): {
			kind:   kindRead,
			queue:  queueScan,
			handle: onceCreated(checkTableDeclaration),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_DeclareTable](): {
			kind:        kindWrite,
			handle:      decided(decideDeclareTable),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListTableDeclarations](): {
			kind:       kindRead,
			handle:     ifExists(fromState(listTableDeclarations)),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},

		// Documents
		key[nodev1.KnowledgeBaseCall_GetDocument](): {
			kind:       kindRead,
			handle:     (*kbGrain).getDocument,
			resend:     grain.ResendRead,
			document:   func(m *nodev1.KnowledgeBaseCall) string { return m.GetGetDocument().GetName() },
			restricted: filtersItself,
			scoped:     ifSearchable,
		},
		key[nodev1.KnowledgeBaseCall_ListDocuments](): {
			kind:       kindRead,
			queue:      queueScan,
			handle:     ifExists(listDocuments),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListChunks](): {
			kind:        kindRead,
			handle:      (*kbGrain).listChunks,
			resend:      grain.ResendRead,
			countsAsUse: true,
			document:    func(m *nodev1.KnowledgeBaseCall) string { return m.GetListChunks().GetParent() },
			restricted:  ifVisible,
			scoped:      ifSearchable,
		},
		key[nodev1.KnowledgeBaseCall_GetText](): {
			kind:        kindRead,
			handle:      (*kbGrain).getText,
			resend:      grain.ResendRead,
			countsAsUse: true,
			document:    func(m *nodev1.KnowledgeBaseCall) string { return m.GetGetText().GetName() },
			restricted:  ifVisible,
			scoped:      ifSearchable,
		},
		key[nodev1.KnowledgeBaseCall_FindSource](): {
			kind:        kindRead,
			handle:      fromState((*kbGrain).findSource),
			resend:      grain.ResendRead,
			countsAsUse: true,
			document:    func(m *nodev1.KnowledgeBaseCall) string { return m.GetFindSource().GetName() },
			restricted:  filtersItself,
			scoped:      ifSearchable,
		},
		key[nodev1.KnowledgeBaseCall_LocatePassage](): {
			kind:        kindRead,
			queue:       queueScan,
			handle:      locatePassage,
			resend:      grain.ResendRead,
			countsAsUse: true,
			document:    func(m *nodev1.KnowledgeBaseCall) string { return m.GetLocatePassage().GetName() },
			restricted:  filtersItself,
			scoped:      ifSearchable,
		},
		key[nodev1.KnowledgeBaseCall_GetImage](): {
			kind:        kindRead,
			queue:       queueScan,
			handle:      getImage,
			resend:      grain.ResendRead,
			countsAsUse: true,
			document:    func(m *nodev1.KnowledgeBaseCall) string { return m.GetGetImage().GetName() },
			restricted:  filtersItself,
			scoped:      ifSearchable,
		},
		key[nodev1.KnowledgeBaseCall_AddDocument](): {
			kind:        kindWrite,
			handle:      decided((*kbGrain).decideAddDocument),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_AddDocuments](): {
			kind:        kindWrite,
			handle:      decided((*kbGrain).decideAddDocuments),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_AddEach](): {
			kind:        kindWrite,
			handle:      decided(decideAddEach),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_UpsertDocuments](): {
			kind:        kindWrite,
			handle:      decided(decideUpsert),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_BatchUpdate](): {
			kind:        kindWrite,
			handle:      decided(decideBatchUpdate),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_UpdateDocument](): {
			kind:        kindWrite,
			handle:      decided((*kbGrain).decideUpdateDocument),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ReprocessDocument](): {
			kind:        kindWrite,
			handle:      decided((*kbGrain).decideReprocessDocument),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_CancelDocument](): {
			kind:       kindWrite,
			handle:     decided((*kbGrain).decideCancelDocument),
			resend:     grain.ResendWithKey,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_DeleteDocument](): {
			kind:        kindWrite,
			handle:      decided((*kbGrain).decideDeleteDocument),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_BatchChange](): {
			kind:        kindWrite,
			queue:       queueScan,
			handle:      changeBatch,
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_BatchCancel](): {
			kind:       kindWrite,
			handle:     decided((*kbGrain).decideBatchCancel),
			resend:     grain.ResendWithKey,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_BatchDelete](): {
			kind:        kindWrite,
			handle:      decided((*kbGrain).decideBatchDelete),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
			restricted:  filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_DropFile](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideDropFile),
			resend: grain.ResendIdempotent, // no document can be made of the file again
		},

		// Access rules
		key[nodev1.KnowledgeBaseCall_SetAccessRule](): {
			kind:   kindWrite,
			handle: decided(decideSetAccessRule),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_DeleteAccessRule](): {
			kind:   kindWrite,
			handle: decided(decidedBy(accessRulesOf, accessRules.decideDelete)),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_GetAccessRule](): {
			kind:   kindRead,
			handle: ifExists(fromState(readBy(accessRulesOf, accessRules.get))),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_ListAccessRules](): {
			kind:   kindRead,
			handle: ifExists(fromState(readBy(accessRulesOf, accessRules.list))),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_SetFolderAccess](): {
			kind:   kindWrite,
			handle: decided(decideSetFolderAccess),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_PreviewAccessChange](): {
			kind:       kindRead,
			handle:     withSettings(ifExists(previewAccessChange)),
			resend:     grain.ResendRead,
			restricted: filtersItself, // it checks the caller as the write would
		},
		key[nodev1.KnowledgeBaseCall_FollowFolders](): {
			kind:       kindWrite,
			handle:     decided(decideFollowFolders),
			resend:     grain.ResendWithKey,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListFolders](): {
			kind:       kindRead,
			queue:      queueScan,
			handle:     ifExists(listFolders),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_FindDenied](): {
			kind:   kindRead,
			handle: ifExists(fromState(readBy(accessRulesOf, accessRules.findDenied))),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_ExplainAccess](): {
			kind:   kindRead,
			handle: handledBy(accessRulesOf, accessRules.explain),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_CountAllowed](): {
			kind:   kindRead,
			handle: ifExists(fromState(readBy(accessRulesOf, accessRules.countAllowed))),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_CheckReplacedText](): {
			kind:       kindRead,
			handle:     ifExists(fromState(readBy(accessRulesOf, accessRules.checkReplacedText))),
			resend:     grain.ResendRead,
			restricted: filtersItself,
			scoped:     showsNoDocument,
		},
		key[nodev1.KnowledgeBaseCall_CheckVisible](): {
			kind:       kindRead,
			handle:     ifExists(fromState(readBy(accessRulesOf, accessRules.checkVisible))),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},

		// History
		key[nodev1.KnowledgeBaseCall_ReadEvents](): {
			kind:       kindRead,
			handle:     (*kbGrain).readEvents,
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListDocumentEvents](): {
			kind:       kindRead,
			handle:     handledBy(historyOf, history.listDocumentEvents),
			resend:     grain.ResendRead,
			document:   func(m *nodev1.KnowledgeBaseCall) string { return m.GetListDocumentEvents().GetName() },
			restricted: ifVisible,
		},
		key[nodev1.KnowledgeBaseCall_ListRevisions](): {
			kind:       kindRead,
			handle:     onceCreated(handledBy(historyOf, history.listRevisions)),
			resend:     grain.ResendRead,
			document:   func(m *nodev1.KnowledgeBaseCall) string { return m.GetListRevisions().GetDocumentId() },
			restricted: ifVisible,
		},
		key[nodev1.KnowledgeBaseCall_Restore](): {
			kind:        kindWrite,
			handle:      decided(decidedBy(historyOf, history.decideRestore)),
			resend:      grain.ResendWithKey,
			countsAsUse: true,
		},

		// Export and import
		key[nodev1.KnowledgeBaseCall_ReadExport](): {
			kind:       kindRead,
			handle:     withSettings(ifExists(fromState((*kbGrain).readExport))),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_BeginImport](): {
			kind:       kindWrite,
			handle:     decided((*kbGrain).decideBeginImport),
			resend:     grain.ResendWithKey,
			restricted: showsNoDocument,
		},
		key[nodev1.KnowledgeBaseCall_EndImport](): {
			kind:       kindWrite,
			handle:     decided((*kbGrain).decideEndImport),
			resend:     grain.ResendIdempotent, // it names the knowledge base's UID
			restricted: filtersItself,
		},

		// Generations
		key[nodev1.KnowledgeBaseCall_Rebuild](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideRebuild),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_ControlRebuild](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideControlRebuild),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_PromoteRebuild](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decidePromoteRebuild),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_RollBack](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideRollBack),
			resend: grain.ResendWithKey,
		},

		// Sites
		key[nodev1.KnowledgeBaseCall_GetSite](): {
			kind:       kindRead,
			handle:     ifExists(fromState((*kbGrain).getSite)),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListSites](): {
			kind:       kindRead,
			handle:     ifExists(fromState((*kbGrain).listSites)),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListSiteRuns](): {
			kind:       kindRead,
			handle:     ifExists(fromState((*kbGrain).listSiteRuns)),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_PreviewSite](): {
			kind:   kindRead,
			handle: ifExists((*kbGrain).previewSite),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_CreateSite](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideCreateSite),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_UpdateSite](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideUpdateSite),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_DeleteSite](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideDeleteSite),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_RunSite](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideRunSite),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_MoveDocument](): {
			kind:   kindWrite,
			handle: decided((*kbGrain).decideMoveDocument),
			resend: grain.ResendWithKey,
		},

		// Connectors
		key[nodev1.KnowledgeBaseCall_GetConnector](): {
			kind:       kindRead,
			handle:     fromState(getConnector),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListConnectors](): {
			kind:       kindRead,
			handle:     ifExists(fromState(listConnectors)),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListConnectorRuns](): {
			kind:       kindRead,
			handle:     fromState(listConnectorRuns),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_CheckConnector](): {
			kind:   kindRead,
			handle: ifExists(checkConnector),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_PreviewConnector](): {
			kind:   kindRead,
			handle: ifExists(previewConnector),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_CreateConnector](): {
			kind:   kindWrite,
			handle: checkedChange(createConnector),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_UpdateConnector](): {
			kind:   kindWrite,
			handle: checkedChange(updateConnector),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_DeleteConnector](): {
			kind:   kindWrite,
			handle: decided(decideDeleteConnector),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_RunConnector](): {
			kind:   kindWrite,
			handle: decided(decideRunConnector),
			resend: grain.ResendWithKey,
		},
		key[nodev1.KnowledgeBaseCall_SyncItem](): {
			kind:   kindWrite,
			handle: decided(decideSyncItem),
			resend: grain.ResendWithKey,
		},

		// Drafts
		key[nodev1.KnowledgeBaseCall_GetDraft](): {
			kind:   kindRead,
			handle: draftAccess(handledBy(draftsOf, (*draftSessions).get)),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_ListDrafts](): {
			kind:   kindRead,
			handle: draftAccess(handledBy(draftsOf, (*draftSessions).list)),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_RemoveDraftSource](): {
			kind:   kindRead,
			handle: draftAccess(handledBy(draftsOf, (*draftSessions).removeSource)),
			resend: grain.ResendNever, // it ignores the key, and a repetition fails
		},
		key[nodev1.KnowledgeBaseCall_DeleteDraft](): {
			kind:   kindRead,
			handle: draftAccess(handledBy(draftsOf, (*draftSessions).delete)),
			resend: grain.ResendNever, // it ignores the key, and the name can be reused
		},
		key[nodev1.KnowledgeBaseCall_CreateDraft](): {
			kind:   kindRead,
			handle: draftWork(handledBy(draftsOf, (*draftSessions).create)),
			resend: grain.ResendWithKey, // the draft stores the key
		},
		key[nodev1.KnowledgeBaseCall_AddDraftSource](): {
			kind:   kindRead,
			handle: draftWork((*kbGrain).addDraftSource),
			resend: grain.ResendNever, // the source would replace itself, and its blob would be deleted
		},
		key[nodev1.KnowledgeBaseCall_PreviewDraft](): {
			kind:   kindRead,
			handle: draftWork(handledBy(draftsOf, (*draftSessions).preview)),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_EstimateDraft](): {
			kind:   kindRead,
			handle: draftWork(handledBy(draftsOf, (*draftSessions).estimate)),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_CommitDraft](): {
			kind:        kindWrite,
			handle:      (*kbGrain).commitDraft,
			resend:      grain.ResendWithKey,
			countsAsUse: true,
		},

		// Search quality
		key[nodev1.KnowledgeBaseCall_GetAnalytics](): {
			kind:       kindRead,
			handle:     onceCreated((*kbGrain).getAnalytics),
			resend:     grain.ResendRead,
			restricted: filtersItself,
		},
		key[nodev1.KnowledgeBaseCall_ListUnanswered](): {
			kind:   kindRead,
			handle: onceCreated((*kbGrain).listUnanswered),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_DeleteUnanswered](): {
			kind:   kindRead,
			handle: onceCreated((*kbGrain).deleteUnanswered),
			resend: grain.ResendIdempotent, // at worst it also resets a count that began meanwhile
		},
		key[nodev1.KnowledgeBaseCall_RecordDeclined](): { // not resent, because it would count twice
			kind:       kindRead,
			handle:     onceCreated(recordDeclined),
			restricted: showsNoDocument,
			scoped:     showsNoDocument,
		},
		key[nodev1.KnowledgeBaseCall_RecordQuestion](): { // likewise
			kind:       kindRead,
			handle:     onceCreated(recordQuestion),
			restricted: showsNoDocument,
			scoped:     showsNoDocument,
		},
		key[nodev1.KnowledgeBaseCall_ReadInbox](): {
			kind:       kindRead,
			handle:     onceCreated(readInbox),
			resend:     grain.ResendRead,
			restricted: ifRestrictedMayReview,
		},
		key[nodev1.KnowledgeBaseCall_ReviewFeedback](): { // not resent, because it could undo another review
			kind:       kindWrite,
			handle:     decided(decidedBy(evaluationOf, evaluation.decideReviewFeedback)),
			restricted: filtersItself, // the gateway names only feedback that the caller may review
		},
		key[nodev1.KnowledgeBaseCall_ReviewUnanswered](): { // likewise
			kind:   kindRead,
			handle: onceCreated(reviewUnanswered),
		},
		key[nodev1.KnowledgeBaseCall_ListFrequent](): {
			kind:   kindRead,
			handle: onceCreated(listFrequent),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_ListFeedback](): {
			kind:   kindRead,
			handle: ifExists(handledBy(evaluationOf, evaluation.listFeedback)),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_GiveFeedback](): {
			kind:       kindWrite,
			handle:     decided((*kbGrain).decideGiveFeedback),
			resend:     grain.ResendWithKey,
			restricted: filtersItself,
			scoped:     checkScopedFeedback,
		},
		key[nodev1.KnowledgeBaseCall_FindFeedback](): {
			kind:   kindRead,
			handle: ifExists(handledBy(evaluationOf, evaluation.findFeedback)),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_EraseFeedback](): {
			kind:   kindWrite,
			handle: decided(decideEraseFeedback),
			resend: grain.ResendIdempotent, // it names events by revision
		},
		key[nodev1.KnowledgeBaseCall_ListTestQuestions](): {
			kind:   kindRead,
			handle: onceCreated(fromState(readBy(evaluationOf, evaluation.listQuestions))),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_SuggestTestQuestions](): {
			kind:   kindRead,
			handle: onceCreated(handledBy(evaluationOf, evaluation.suggestQuestions)),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_SetTestQuestions](): {
			kind:       kindWrite,
			handle:     decided(decidedBy(evaluationOf, evaluation.decideSetQuestions)),
			resend:     grain.ResendWithKey,
			restricted: onlyInImport,
		},
		key[nodev1.KnowledgeBaseCall_DeleteTestQuestions](): {
			kind:   kindWrite,
			handle: decided(decidedBy(evaluationOf, evaluation.decideDeleteQuestions)),
			resend: grain.ResendIdempotent, // ids are never reused
		},
		key[nodev1.KnowledgeBaseCall_ListTestRuns](): {
			kind:   kindRead,
			handle: onceCreated(fromState(readBy(evaluationOf, evaluation.listRuns))),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_GetTestRun](): {
			kind:   kindRead,
			handle: onceCreated(handledBy(evaluationOf, evaluation.getRun)),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_RecordTestRun](): {
			kind:   kindWrite,
			handle: decided(decidedBy(evaluationOf, evaluation.decideRecordRun)),
			resend: grain.ResendWithKey,
		},

		// Restore from a backup. A reservation is proved by its commit.
		key[nodev1.KnowledgeBaseCall_ReserveForRestore](): {
			kind:   kindWrite,
			handle: (*kbGrain).reserveForRestore,
			resend: grain.ResendIdempotent, // it names its reservation
		},

		// Signals
		key[nodev1.KnowledgeBaseCall_ReadIndex](): {
			kind:   kindRead,
			handle: withSettings(readIndex),
			resend: grain.ResendRead, // the searches that it reports are lost with an activation that did not reply
		},
		key[nodev1.KnowledgeBaseCall_ReadRescoringVectors](): {
			kind:   kindRead,
			queue:  queueScan,
			handle: ifExists(readRescoringVectors),
			resend: grain.ResendRead,
		},
		key[nodev1.KnowledgeBaseCall_Wake](): {
			kind:   kindSignal,
			handle: (*kbGrain).handleWake,
			resend: grain.ResendIdempotent, // it only starts work that is due
		},
		key[nodev1.KnowledgeBaseCall_TenantChanged](): {
			kind:   kindSignal,
			handle: (*kbGrain).handleTenantChanged,
			resend: grain.ResendIdempotent, // older settings are ignored
		},
		key[nodev1.KnowledgeBaseCall_Storage](): {
			kind:       kindSignal,
			handle:     (*kbGrain).handleStorage,
			resend:     grain.ResendIdempotent, // it gives back only unused bytes
			restricted: showsNoDocument,
		},
	}
}
