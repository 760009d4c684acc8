package kb

// Feature is something that nodes of an earlier release would ignore, refuse or lose. It is disabled until the
// upgrade to its format is finished. [Fit] refuses new events and fields by itself, so they need a Feature only
// if the code has to know beforehand.
type Feature int

// The features. Their numbers are not stored.
const (
	FeatureDrafts Feature = iota
	FeatureReindexing
	FeatureSearchAnalytics
	FeatureLargeFiles
	FeatureCompactEncoding

	FeatureAccessRules
	FeatureScopedTokens
	FeatureDigitIDs
	FeatureExactMetadata
	FeatureFrontMatter
	FeatureArchiveMembers
	FeatureChunkLists
	FeatureDocumentFilters
	FeatureRankingOptions
	FeatureSearchStages
	FeatureLocalModels
	FeatureBucket
	FeatureAuditCompaction
	FeatureOrderedUIDs
	FeatureCompactIndexSnapshots
	FeatureDatabaseTokens

	FeatureEndUserErasure
	FeatureExternalModels
	FeatureBatchUpserts
	FeatureChunkAnnotations
	FeaturePagedSnapshots

	FeatureRecords
	FeatureBatchUploads
	FeatureDerivedText
	FeatureConversations
	FeaturePostingShards

	FeatureFoldedAddresses
	FeatureConnectorRules
	FeatureOrphanedGrants
	FeatureMemberKeys
	FeatureReplacedSources
	FeatureBackgroundAnswers
	FeatureItemDetails
	FeatureLinkedAccounts
	FeatureAccounts
	FeatureIdentityProviders

	FeatureKnowledgeBaseMoves
	FeatureNoModel
	FeatureStorageHistory
	FeatureEventBlocks
	FeatureCompressedShards

	FeatureRefreshGrace
	FeatureRedaction
	FeatureChunkLinks
	FeatureConversationEdits
	FeatureTableDeclarations
	FeaturePrefixedModels
	FeatureWarningsFilter
	FeatureIdentities
	FeatureReplicas

	FeatureMessagesAPI
	FeatureTableReadings
	FeatureFolderRules
	FeatureRereads
	FeatureCustomRanking

	FeatureUnverifiedEmail
	FeatureVerifiedAnswers
	FeatureSCIMRole
	FeatureHandovers
	FeatureDelegatedKeys

	FeatureReview
	FeatureAttachments

	FeatureRescoringRows
	FeatureIndexWakeups
	FeatureShardBlocks

	FeaturePartialAnswers
	FeatureVectorRecords
	FeatureFollowingRules
	FeatureFormerSubjects
	FeatureAttachmentContent
	FeatureMemberHeader

	FeatureLiveRestore

	featureCount
)

// features is the only place that says which format a feature needs.
var features = [featureCount]struct {
	format int
	// manual is the feature's entry in docs/upgrades.md. It is empty if users see no difference.
	manual string
}{
	FeatureDrafts:          {FormatSecond, "drafts and previews"},
	FeatureReindexing:      {FormatSecond, "reindexing, and changing the embedding model"},
	FeatureSearchAnalytics: {FormatSecond, "search analytics"},
	FeatureLargeFiles:      {FormatSecond, "files above the default size limit"},
	FeatureCompactEncoding: {FormatSecond, ""},

	FeatureAccessRules:           {FormatThird, "document permissions and groups"},
	FeatureScopedTokens:          {FormatThird, "scoped tokens, and rate limits of API keys"},
	FeatureDigitIDs:              {FormatThird, "knowledge base ids that start with a digit"},
	FeatureExactMetadata:         {FormatThird, "metadata with lists, or with integers that a double cannot hold"},
	FeatureFrontMatter:           {FormatThird, "metadata from front matter"},
	FeatureArchiveMembers:        {FormatThird, "ZIP and tar archives"},
	FeatureChunkLists:            {FormatThird, "documents with your own chunks"},
	FeatureDocumentFilters:       {FormatThird, "filter expressions and sorting in lists of documents"},
	FeatureRankingOptions:        {FormatThird, "`max_per_document` and `recency_weight` in a search"},
	FeatureSearchStages:          {FormatThird, "paging a search"},
	FeatureLocalModels:           {FormatThird, "downloaded embedding models"},
	FeatureBucket:                {FormatThird, "source files in a bucket"},
	FeatureAuditCompaction:       {FormatThird, "compaction of the audit log"},
	FeatureOrderedUIDs:           {FormatThird, ""},
	FeatureCompactIndexSnapshots: {FormatThird, ""},
	FeatureDatabaseTokens:        {FormatThird, ""},

	FeatureEndUserErasure:   {FormatFourth, "`granary user erase`"},
	FeatureExternalModels:   {FormatFourth, "knowledge bases with your own vectors"},
	FeatureBatchUpserts:     {FormatFourth, "`BatchUpsertDocuments`, and so `granary doc import`"},
	FeatureChunkAnnotations: {FormatFourth, "links to the sections of web pages"},
	FeaturePagedSnapshots:   {FormatFourth, ""},

	FeatureRecords:       {FormatFifth, "records with fields"},
	FeatureBatchUploads:  {FormatFifth, "`BatchUploadDocuments`, and new origins or names in `BatchUpdateDocuments`"},
	FeatureDerivedText:   {FormatFifth, "recordings, and descriptions of figures"},
	FeatureConversations: {FormatFifth, "saved conversations"},
	FeaturePostingShards: {FormatFifth, ""},

	FeatureFoldedAddresses: {FormatSixth, "storing email addresses in lower case"},
	FeatureConnectorRules:  {FormatSixth, "access rules of connectors and websites"},
	FeatureOrphanedGrants:  {FormatSixth, "ending the grants of a deleted knowledge base"},
	FeatureMemberKeys:      {FormatSixth, "`granary member remove --revoke-keys`"},
	FeatureReplacedSources: {FormatSixth, "keeping a saved answer when one of its sources gets a new version"},
	FeatureItemDetails:     {FormatSixth, "reader checks, and hiding the history of Jira and Slack documents"},
	FeatureLinkedAccounts:  {FormatSixth, "linked accounts"},
	FeatureAccounts: {
		FormatSixth,
		"second factors, the list of a member's sessions and resets, and searching members",
	},

	FeatureBackgroundAnswers: {FormatSixth, "answers that continue after a reload"},

	FeatureKnowledgeBaseMoves: {FormatSixth, "moving single knowledge bases between nodes"},
	FeatureNoModel:            {FormatSixth, "knowledge bases without vectors"},
	FeatureIdentityProviders:  {FormatSixth, "a tenant's own identity provider"},
	FeatureStorageHistory:     {FormatSixth, "storage in usage reports"},
	FeatureCompressedShards:   {FormatSixth, ""},
	FeatureEventBlocks:        {FormatSixth, ""},

	FeatureRefreshGrace: {FormatSeventh, "`auth.apps.refresh_grace`"},

	FeatureRedaction: {FormatSeventh, "removing the names and metadata of erased documents from the store"},

	FeatureChunkLinks:        {FormatSeventh, "keeping the hyperlinks of documents"},
	FeatureConversationEdits: {FormatSeventh, "renaming conversations, and replacing their turns"},
	FeatureTableDeclarations: {FormatSeventh, "declarations of tables"},
	FeaturePrefixedModels:    {FormatSeventh, "the prefixes of EmbeddingGemma and Qwen3 Embedding"},
	FeatureWarningsFilter:    {FormatSeventh, "selecting the documents that have warnings"},
	FeatureReplicas:          {FormatSeventh, "replicas"},

	FeatureIdentities: {
		FormatSeventh,
		"presets of single sign-on, requiring it, SCIM, and linking members to accounts",
	},

	FeatureMessagesAPI:   {FormatEighth, "the provider `anthropic` for a tenant's own LLM"},
	FeatureTableReadings: {FormatEighth, "remembering how a table was read, and the column type `fraction`"},
	FeatureFolderRules:   {FormatEighth, "access rules of folders, and listing the documents of a folder"},
	FeatureRereads:       {FormatEighth, "counting and reprocessing outdated documents"},
	FeatureCustomRanking: {FormatEighth, "`popularity_field` and `group_by`"},

	FeatureUnverifiedEmail: {FormatEighth, "`--trust-unverified-email`"},
	FeatureVerifiedAnswers: {FormatEighth, "verified answers"},
	FeatureSCIMRole:        {FormatEighth, "API keys with the role `scim`"},
	FeatureDelegatedKeys:   {FormatEighth, "API keys that act for members"},
	FeatureHandovers: {
		FormatEighth,
		"keeping grants with the earlier holder of an address, and `--require-scim`",
	},

	FeatureReview: {FormatEighth, "resolving items of the inbox, and the answer log"},

	// An earlier release would not erase them with their conversation.
	FeatureAttachments: {FormatEighth, "attachments in saved or stored conversations"},

	// An index is marked once all its rescoring vectors have rows. An earlier release would add some without.
	FeatureRescoringRows: {FormatNinth, ""},
	// An earlier release would never delete the wake-up row of an outdated index.
	FeatureIndexWakeups: {FormatNinth, ""},
	// An earlier release would take the blocks for leftovers, and rebuild the index from its chunks.
	FeatureShardBlocks: {FormatNinth, ""},

	// An earlier release would drop their counts whenever it saves the search log.
	FeaturePartialAnswers: {FormatNinth, "listing the questions that were answered in part"},

	FeatureVectorRecords: {FormatNinth, "recording which collections of Qdrant a knowledge base has filled"},

	FeatureFollowingRules: {FormatNinth, "`--keep-when-moved`, and sharing a rule between the paths of a moved folder"},
	FeatureFormerSubjects: {FormatNinth, "remembering the subjects of removed members"},

	// An earlier release would leave them out of a user's export.
	FeatureAttachmentContent: {FormatNinth, "keeping attached spreadsheets and pictures for follow-ups"},
	// An earlier release would ignore both, and let the key act for itself.
	FeatureMemberHeader: {FormatNinth, "the header `Granary-Member`, and API keys that require a member"},

	// A backup may have events of any format.
	FeatureLiveRestore: {FormatNewest, "restores into the running cluster"},
}

// Allows reports whether a feature may be used while a format is in force.
func Allows(format int, feature Feature) bool { return format >= features[feature].format }
