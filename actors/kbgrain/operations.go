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

// operation describes one case of the oneof in [nodev1.KnowledgeBaseCall].
type operation struct {
	kind   operationKind
	use    bool // see countsAsUse
	handle handler
}

// Whether an operation postpones the expiry of an idle knowledge base. Listing and monitoring do not.
const (
	countsAsUse = true
	noUse       = false
)

// operations has an entry for every operation, keyed by the type of its oneof wrapper.
var operations = map[reflect.Type]*operation{
	// Knowledge base
	key[nodev1.KnowledgeBaseCall_Get]():          {kindRead, noUse, withSettings(fromState((*kbGrain).get))},
	key[nodev1.KnowledgeBaseCall_GetAssistant](): {kindRead, noUse, withSettings(fromState(getAssistant))},
	key[nodev1.KnowledgeBaseCall_Create]():       {kindWrite, noUse, decided((*kbGrain).decideCreate)},
	key[nodev1.KnowledgeBaseCall_Update]():       {kindWrite, noUse, decided((*kbGrain).decideUpdate)},
	key[nodev1.KnowledgeBaseCall_Delete]():       {kindWrite, noUse, decided((*kbGrain).decideDelete)},
	key[nodev1.KnowledgeBaseCall_Check]():        {kindRead, noUse, ifExists((*kbGrain).check)},
	key[nodev1.KnowledgeBaseCall_GetUse]():       {kindRead, noUse, (*kbGrain).getUse},
	key[nodev1.KnowledgeBaseCall_Erased]():       {kindRead, noUse, fromState((*kbGrain).checkErased)},

	// Search
	key[nodev1.KnowledgeBaseCall_Search]():     {kindSearch, countsAsUse, (*kbGrain).search},
	key[nodev1.KnowledgeBaseCall_Suggest]():    {kindRead, countsAsUse, onceCreated(suggest)},
	key[nodev1.KnowledgeBaseCall_ListFacets](): {kindRead, countsAsUse, onceCreated(listFacets)},

	// Documents
	key[nodev1.KnowledgeBaseCall_GetDocument]():     {kindRead, noUse, fromState((*kbGrain).getDocument)},
	key[nodev1.KnowledgeBaseCall_ListDocuments]():   {kindRead, noUse, ifExists(listDocuments)},
	key[nodev1.KnowledgeBaseCall_ListChunks]():      {kindRead, countsAsUse, (*kbGrain).listChunks},
	key[nodev1.KnowledgeBaseCall_GetText]():         {kindRead, countsAsUse, (*kbGrain).getText},
	key[nodev1.KnowledgeBaseCall_FindSource]():      {kindRead, countsAsUse, fromState((*kbGrain).findSource)},
	key[nodev1.KnowledgeBaseCall_AddDocument]():     {kindWrite, countsAsUse, decided((*kbGrain).decideAddDocument)},
	key[nodev1.KnowledgeBaseCall_AddDocuments]():    {kindWrite, countsAsUse, decided((*kbGrain).decideAddDocuments)},
	key[nodev1.KnowledgeBaseCall_UpsertDocuments](): {kindWrite, countsAsUse, decided(decideUpsert)},
	key[nodev1.KnowledgeBaseCall_BatchUpdate]():     {kindWrite, countsAsUse, decided(decideBatchUpdate)},
	key[nodev1.KnowledgeBaseCall_UpdateDocument](): {
		kindWrite,
		countsAsUse,
		decided((*kbGrain).decideUpdateDocument),
	},
	key[nodev1.KnowledgeBaseCall_ReprocessDocument](): {
		kindWrite,
		countsAsUse,
		decided((*kbGrain).decideReprocessDocument),
	},
	key[nodev1.KnowledgeBaseCall_CancelDocument](): {kindWrite, noUse, decided((*kbGrain).decideCancelDocument)},
	key[nodev1.KnowledgeBaseCall_DeleteDocument](): {
		kindWrite,
		countsAsUse,
		decided((*kbGrain).decideDeleteDocument),
	},
	key[nodev1.KnowledgeBaseCall_BatchChange](): {kindWrite, countsAsUse, changeBatch},
	key[nodev1.KnowledgeBaseCall_BatchCancel](): {kindWrite, noUse, decided((*kbGrain).decideBatchCancel)},
	key[nodev1.KnowledgeBaseCall_BatchDelete](): {kindWrite, countsAsUse, decided((*kbGrain).decideBatchDelete)},
	key[nodev1.KnowledgeBaseCall_DropFile]():    {kindWrite, noUse, decided((*kbGrain).decideDropFile)},

	// Access rules
	key[nodev1.KnowledgeBaseCall_SetAccessRule](): {
		kindWrite,
		noUse,
		decided(decidedBy(accessRulesOf, accessRules.decideSet)),
	},
	key[nodev1.KnowledgeBaseCall_DeleteAccessRule](): {
		kindWrite,
		noUse,
		decided(decidedBy(accessRulesOf, accessRules.decideDelete)),
	},
	key[nodev1.KnowledgeBaseCall_GetAccessRule](): {
		kindRead,
		noUse,
		ifExists(fromState(readBy(accessRulesOf, accessRules.get))),
	},
	key[nodev1.KnowledgeBaseCall_ListAccessRules](): {
		kindRead,
		noUse,
		ifExists(fromState(readBy(accessRulesOf, accessRules.list))),
	},
	key[nodev1.KnowledgeBaseCall_ExplainAccess](): {kindRead, noUse, handledBy(accessRulesOf, accessRules.explain)},
	key[nodev1.KnowledgeBaseCall_CheckVisible](): {
		kindRead,
		noUse,
		ifExists(fromState(readBy(accessRulesOf, accessRules.checkVisible))),
	},

	// History
	key[nodev1.KnowledgeBaseCall_ReadEvents](): {kindRead, noUse, (*kbGrain).readEvents},
	key[nodev1.KnowledgeBaseCall_ListDocumentEvents](): {
		kindRead,
		noUse,
		handledBy(historyOf, history.listDocumentEvents),
	},
	key[nodev1.KnowledgeBaseCall_ListRevisions](): {
		kindRead,
		noUse,
		onceCreated(handledBy(historyOf, history.listRevisions)),
	},
	key[nodev1.KnowledgeBaseCall_Restore](): {
		kindWrite,
		countsAsUse,
		decided(decidedBy(historyOf, history.decideRestore)),
	},

	// Export and import
	key[nodev1.KnowledgeBaseCall_ReadExport](): {
		kindRead,
		noUse,
		withSettings(ifExists(fromState((*kbGrain).readExport))),
	},
	key[nodev1.KnowledgeBaseCall_BeginImport](): {kindWrite, noUse, decided((*kbGrain).decideBeginImport)},
	key[nodev1.KnowledgeBaseCall_EndImport]():   {kindWrite, noUse, decided((*kbGrain).decideEndImport)},

	// Generations
	key[nodev1.KnowledgeBaseCall_Rebuild]():        {kindWrite, noUse, decided((*kbGrain).decideRebuild)},
	key[nodev1.KnowledgeBaseCall_ControlRebuild](): {kindWrite, noUse, decided((*kbGrain).decideControlRebuild)},
	key[nodev1.KnowledgeBaseCall_PromoteRebuild](): {kindWrite, noUse, decided((*kbGrain).decidePromoteRebuild)},
	key[nodev1.KnowledgeBaseCall_RollBack]():       {kindWrite, noUse, decided((*kbGrain).decideRollBack)},

	// Sites
	key[nodev1.KnowledgeBaseCall_GetSite]():      {kindRead, noUse, ifExists(fromState((*kbGrain).getSite))},
	key[nodev1.KnowledgeBaseCall_ListSites]():    {kindRead, noUse, ifExists(fromState((*kbGrain).listSites))},
	key[nodev1.KnowledgeBaseCall_ListSiteRuns](): {kindRead, noUse, ifExists(fromState((*kbGrain).listSiteRuns))},
	key[nodev1.KnowledgeBaseCall_PreviewSite]():  {kindRead, noUse, ifExists((*kbGrain).previewSite)},
	key[nodev1.KnowledgeBaseCall_CreateSite]():   {kindWrite, noUse, decided((*kbGrain).decideCreateSite)},
	key[nodev1.KnowledgeBaseCall_UpdateSite]():   {kindWrite, noUse, decided((*kbGrain).decideUpdateSite)},
	key[nodev1.KnowledgeBaseCall_DeleteSite]():   {kindWrite, noUse, decided((*kbGrain).decideDeleteSite)},
	key[nodev1.KnowledgeBaseCall_RunSite]():      {kindWrite, noUse, decided((*kbGrain).decideRunSite)},
	key[nodev1.KnowledgeBaseCall_MoveDocument](): {kindWrite, noUse, decided((*kbGrain).decideMoveDocument)},

	// Connectors
	key[nodev1.KnowledgeBaseCall_GetConnector]():      {kindRead, noUse, fromState(getConnector)},
	key[nodev1.KnowledgeBaseCall_ListConnectors]():    {kindRead, noUse, ifExists(fromState(listConnectors))},
	key[nodev1.KnowledgeBaseCall_ListConnectorRuns](): {kindRead, noUse, fromState(listConnectorRuns)},
	key[nodev1.KnowledgeBaseCall_CheckConnector]():    {kindRead, noUse, ifExists(checkConnector)},
	key[nodev1.KnowledgeBaseCall_PreviewConnector]():  {kindRead, noUse, ifExists(previewConnector)},
	key[nodev1.KnowledgeBaseCall_CreateConnector]():   {kindWrite, noUse, checkedChange(createConnector)},
	key[nodev1.KnowledgeBaseCall_UpdateConnector]():   {kindWrite, noUse, checkedChange(updateConnector)},
	key[nodev1.KnowledgeBaseCall_DeleteConnector]():   {kindWrite, noUse, decided(decideDeleteConnector)},
	key[nodev1.KnowledgeBaseCall_RunConnector]():      {kindWrite, noUse, decided(decideRunConnector)},
	key[nodev1.KnowledgeBaseCall_SyncItem]():          {kindWrite, noUse, decided(decideSyncItem)},

	// Drafts
	key[nodev1.KnowledgeBaseCall_GetDraft](): {
		kindRead,
		noUse,
		draftAccess(handledBy(draftsOf, (*draftSessions).get)),
	},
	key[nodev1.KnowledgeBaseCall_ListDrafts](): {
		kindRead,
		noUse,
		draftAccess(handledBy(draftsOf, (*draftSessions).list)),
	},
	key[nodev1.KnowledgeBaseCall_RemoveDraftSource](): {
		kindRead,
		noUse,
		draftAccess(handledBy(draftsOf, (*draftSessions).removeSource)),
	},
	key[nodev1.KnowledgeBaseCall_DeleteDraft](): {
		kindRead,
		noUse,
		draftAccess(handledBy(draftsOf, (*draftSessions).delete)),
	},
	key[nodev1.KnowledgeBaseCall_CreateDraft](): {
		kindRead,
		noUse,
		draftWork(handledBy(draftsOf, (*draftSessions).create)),
	},
	key[nodev1.KnowledgeBaseCall_AddDraftSource](): {kindRead, noUse, draftWork((*kbGrain).addDraftSource)},
	key[nodev1.KnowledgeBaseCall_PreviewDraft](): {
		kindRead,
		noUse,
		draftWork(handledBy(draftsOf, (*draftSessions).preview)),
	},
	key[nodev1.KnowledgeBaseCall_EstimateDraft](): {
		kindRead,
		noUse,
		draftWork(handledBy(draftsOf, (*draftSessions).estimate)),
	},
	key[nodev1.KnowledgeBaseCall_CommitDraft](): {kindWrite, countsAsUse, (*kbGrain).commitDraft},

	// Search quality
	key[nodev1.KnowledgeBaseCall_GetAnalytics]():     {kindRead, noUse, onceCreated((*kbGrain).getAnalytics)},
	key[nodev1.KnowledgeBaseCall_ListUnanswered]():   {kindRead, noUse, onceCreated((*kbGrain).listUnanswered)},
	key[nodev1.KnowledgeBaseCall_DeleteUnanswered](): {kindRead, noUse, onceCreated((*kbGrain).deleteUnanswered)},
	key[nodev1.KnowledgeBaseCall_ListFrequent]():     {kindRead, noUse, onceCreated(listFrequent)},
	key[nodev1.KnowledgeBaseCall_ListFeedback](): {
		kindRead,
		noUse,
		ifExists(handledBy(evaluationOf, evaluation.listFeedback)),
	},
	key[nodev1.KnowledgeBaseCall_GiveFeedback](): {kindWrite, noUse, decided((*kbGrain).decideGiveFeedback)},
	key[nodev1.KnowledgeBaseCall_FindFeedback](): {
		kindRead,
		noUse,
		ifExists(handledBy(evaluationOf, evaluation.findFeedback)),
	},
	key[nodev1.KnowledgeBaseCall_EraseFeedback](): {kindWrite, noUse, decided(decideEraseFeedback)},
	key[nodev1.KnowledgeBaseCall_ListTestQuestions](): {
		kindRead,
		noUse,
		onceCreated(fromState(readBy(evaluationOf, evaluation.listQuestions))),
	},
	key[nodev1.KnowledgeBaseCall_SuggestTestQuestions](): {
		kindRead,
		noUse,
		onceCreated(handledBy(evaluationOf, evaluation.suggestQuestions)),
	},
	key[nodev1.KnowledgeBaseCall_SetTestQuestions](): {
		kindWrite,
		noUse,
		decided(decidedBy(evaluationOf, evaluation.decideSetQuestions)),
	},
	key[nodev1.KnowledgeBaseCall_DeleteTestQuestions](): {
		kindWrite,
		noUse,
		decided(decidedBy(evaluationOf, evaluation.decideDeleteQuestions)),
	},
	key[nodev1.KnowledgeBaseCall_ListTestRuns](): {
		kindRead,
		noUse,
		onceCreated(fromState(readBy(evaluationOf, evaluation.listRuns))),
	},
	key[nodev1.KnowledgeBaseCall_GetTestRun](): {
		kindRead,
		noUse,
		onceCreated(handledBy(evaluationOf, evaluation.getRun)),
	},
	key[nodev1.KnowledgeBaseCall_RecordTestRun](): {
		kindWrite,
		noUse,
		decided(decidedBy(evaluationOf, evaluation.decideRecordRun)),
	},

	// Restore from a backup. A reservation is proved by its commit.
	key[nodev1.KnowledgeBaseCall_ReserveForRestore](): {kindWrite, noUse, (*kbGrain).reserveForRestore},

	// Signals
	key[nodev1.KnowledgeBaseCall_Wake]():          {kindSignal, noUse, (*kbGrain).handleWake},
	key[nodev1.KnowledgeBaseCall_TenantChanged](): {kindSignal, noUse, (*kbGrain).handleTenantChanged},
	key[nodev1.KnowledgeBaseCall_Storage]():       {kindSignal, noUse, (*kbGrain).handleStorage},
}

// unknownOperation stands for an operation of a later release, or for none. It is refused like a write.
var unknownOperation = &operation{kindWrite, noUse, decided(refuseUnknown)}

func refuseUnknown(*kbGrain, *nodev1.KnowledgeBaseCall) (decision, error) {
	return decision{}, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
		"this node does not know the operation")
}

func key[Wrapper any]() reflect.Type { return reflect.TypeFor[*Wrapper]() }

// operationOf looks up the operation of a call. It does not allocate.
func operationOf(m *nodev1.KnowledgeBaseCall) *operation {
	if op := operations[reflect.TypeOf(m.GetOperation())]; op != nil {
		return op
	}
	return unknownOperation
}
